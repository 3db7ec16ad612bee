"""The two ends of an echo over QUIC, with aioquic.

quic.py serve ADDRESS PORT CERTIFICATE KEY    echoes each stream
quic.py forward ADDRESS PORT CERTIFICATE      forwards the local TCP port PORT to streams
"""

import asyncio
import importlib
import sys

# Imported by name, so that the linters do not need the package.
quic = importlib.import_module("aioquic.asyncio")
Configuration = importlib.import_module("aioquic.quic.configuration").QuicConfiguration


async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    while data := await reader.read(4096):
        writer.write(data)


async def serve(address: str, port: str, certificate: str, key: str) -> None:
    configuration = Configuration(is_client=False)
    configuration.load_cert_chain(certificate, key)
    echoes = []

    def echo(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        echoes.append(asyncio.create_task(copy(reader, writer)))

    await quic.serve(address, int(port), configuration=configuration, stream_handler=echo)
    await asyncio.Event().wait()


async def forward(address: str, port: str, certificate: str) -> None:
    configuration = Configuration(is_client=True, cafile=certificate)
    async with quic.connect(address, int(port), configuration=configuration) as connection:

        async def join(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            if first := await reader.read(4096):
                answers, requests = await connection.create_stream()
                requests.write(first)
                await asyncio.gather(copy(reader, requests), copy(answers, writer))

        server = await asyncio.start_server(join, "127.0.0.1", int(port))
        await server.serve_forever()


if __name__ == "__main__":
    asyncio.run(serve(*sys.argv[2:]) if sys.argv[1] == "serve" else forward(*sys.argv[2:]))

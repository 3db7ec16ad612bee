"""nginx with mutual TLS, as the fastest usual way to serve a file encrypted."""

from pathlib import Path

from ..lab.lab import Lab
from ..lab.machine import Machine

PORT = 443
# The cipher is the one that kith uses. All paths are relative, so that nothing is written outside the lab.
CONFIGURATION = """
daemon off; user root; pid pid; error_log stderr;
events {{}}
http {{
    access_log off; sendfile on;
    client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp; uwsgi_temp_path temp; scgi_temp_path temp;
    server {{
        listen {port} ssl; root {root};
        ssl_certificate certificate; ssl_certificate_key key;
        ssl_client_certificate certificate; ssl_verify_client on;
        ssl_protocols TLSv1.3; ssl_conf_command Ciphersuites TLS_AES_128_GCM_SHA256;
    }}
}}
"""


def serve(lab: Lab, server: Machine, file: Path) -> list[object]:
    """Returns the command that downloads the file."""
    key, certificate = server.home / "key", server.home / "certificate"
    address = server.host.address
    server.run(
        *"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=bench".split(),
        *("-addext", f"subjectAltName=IP:{address}", "-keyout", key, "-out", certificate),
    )
    (server.home / "nginx.conf").write_text(CONFIGURATION.format(port=PORT, root=file.parent))
    server.start("nginx", "-e", "stderr", "-p", server.home, "-c", server.home / "nginx.conf")
    lab.wait_for_port(server, PORT)
    url = f"https://{address}/{file.name}"
    return ["curl", "-sSf", "--cacert", certificate, "--cert", certificate, "--key", key, url]

// Ports that stay available to one test file while its servers are stopped, and while other files run beside it.

import { once } from "node:events";
import { createServer } from "node:net";

// Below the range from which Linux picks ports for outgoing connections and for servers on port 0.
const FIRST = 20_000;
const COUNT = 1_000;

/** A server at this address, or null if the address is in use. */
async function listen(...address) {
  const server = createServer().unref();
  try {
    await once(server.listen(...address), "listening");
    return server;
  } catch (error) {
    if (error.code === "EADDRINUSE") return null;
    throw error;
  }
}

/** Reserves a free port of `host`. The lock is an abstract socket, which ends with this process. */
export async function reservePort(host) {
  for (let port = FIRST; port < FIRST + COUNT; port += 1) {
    const probe = (await listen(`\0kith-test-port-${port}`)) && (await listen(port, host));
    if (!probe) continue;
    await once(probe.close(), "close");
    return port;
  }
  throw new Error(`none of the ${COUNT} ports from ${FIRST} is free on ${host}`);
}

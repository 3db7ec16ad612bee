// Finds the address or the command that reaches a port of another device.

import { Refused } from "../api";
import { call, read } from "../operations";
import type { State } from "../store";

const SSH_PORT = 22;
const HTTPS_PORTS = [443, 8443];

/** A device's name, unless another device has it too. */
function uniqueName(nodes: State["nodes"], id: string): string | undefined {
  const name = nodes.get(id)?.label;
  return [...nodes.values()].some((other) => other.id !== id && other.label === name) ? undefined : name;
}

/** The command for a port that this browser cannot open. A remote page's forward would be on another computer. */
export function commandFor(nodes: State["nodes"], id: string, port: number, isRemote: boolean): string | undefined {
  // The device chooses its name, and the user pastes this into a shell.
  const word = uniqueName(nodes, id)?.match(/^\w[\w.-]*$/)?.[0] ?? id;
  if (port === SSH_PORT) return `kith ssh ${word}`;
  return isRemote ? `kith forward ${word}:${port}` : undefined;
}

/** The URL of a working forward to the port. Starts one if there is none. */
export async function forwardedUrl(nodes: State["nodes"], id: string, port: number): Promise<string> {
  const name = uniqueName(nodes, id);
  const { refusal } = await call("forward/check", { to: id, port, connect: true });
  if (refusal) throw new Refused({ code: "refused", what: `Port ${port} does not answer`, why: refusal, try: "Start the service on that device." });
  const { forwards } = await read("forwards", {});
  // A temporary forward always listens: its problem is that of an earlier connection.
  const existing = forwards.find((one) => one.to === name && one.port === port && (!one.problem || one.source === "temporary"));
  const { local } = existing ?? (await call("forward", { to: id, port, local: 0 }));
  return `${HTTPS_PORTS.includes(port) ? "https" : "http"}://127.0.0.1:${local}/`;
}

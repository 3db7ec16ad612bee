// The made-up daemon's problems and health reports.

import { createHash } from "node:crypto";

const counts = ({ severity, muted }) => severity !== "note" && !muted;

export class Health {
  #added = [];
  /** When each mute ends, by the ID of its problem. */
  #muted = new Map();

  constructor(world) {
    this.world = world;
  }

  /** `node` and `folder` are names; other fields are those of a problem. */
  add(problem) {
    this.#added.push(problem);
    return {};
  }

  mute({ problem, muted, for_s }) {
    if (muted) this.#muted.set(problem, for_s ? Date.now() + for_s * 1000 : null);
    else this.#muted.delete(problem);
    return { problems: this.#problems().filter(({ id }) => id === problem) };
  }

  status() {
    const list = this.#problems();
    const problems = list.filter(counts).map(({ line }) => line);
    const unknown = [...this.world.nodes.values()].filter(({ state }) => state !== "alive").length;
    return { health: problems.length ? "degraded" : "ok", problems, ...(list.length && { problem_list: list }), ...(unknown && { unknown_devices: unknown }) };
  }

  network() {
    const list = this.#problems();
    const devices = [...this.world.nodes.values()].map(({ id, label, state, since_ms }) => {
      const online = state === "alive";
      const problems = list.filter((problem) => problem.device.id === id && counts(problem)).length;
      const health = problems ? "degraded" : online ? "ok" : "unknown";
      return { id, label, health, online, last_seen_ms: online ? null : since_ms, has_report: true, version: "0.5.0", free_bytes: 120 * 2 ** 30, problems };
    });
    return { devices, problems: list };
  }

  #problems() {
    const { folders, nodes } = this.world;
    const local = folders.flatMap(({ name, notices = [] }) => notices.map(({ text, fixes }) => ({ kind: "mass-change", folder: name, text, fixes })));
    if ([...nodes.values()].some(({ state }) => state !== "alive")) local.push({ kind: "dial", area: "devices", text: "203.0.113.7:8080 cannot be dialled: connection refused" });
    return [...this.#added, ...local].map((problem) => this.#complete(problem));
  }

  #complete({ node, folder: name, ...given }) {
    const { folders, nodes, me, started } = this.world;
    const device = [...nodes.values()].find(({ label }) => label === node) ?? nodes.get(me);
    const folder = folders.find((one) => one.name === name);
    const id = createHash("sha256").update(`${given.kind} ${node} ${name}`).digest("hex").slice(0, 8);
    return {
      id,
      severity: "warning",
      area: "folders",
      device: { id: device.id, label: device.label },
      folder: folder ? { name, path: folder.path } : null,
      since_ms: started - 3 * 86_400_000,
      reported_ms: device.state === "alive" ? null : device.since_ms,
      summary: given.text,
      line: given.text,
      remedy: "",
      fixes: [],
      muted: this.#muted.has(id),
      muted_until_ms: this.#muted.get(id) ?? null,
      ...given,
    };
  }
}

import { expect, it, vi } from "vitest";
import { commandFor, forwardedUrl } from "../src/devices/forwarding";
import { EMPTY, reduce } from "../src/store";
import { idOf, node } from "./some";

const api = vi.hoisted(() => ({ get: vi.fn(), post: vi.fn() }));
vi.mock("../src/api", async (original) => ({ ...(await original<object>()), ...api }));
const { nodes } = reduce(EMPTY, ["nas", "pi", "pi", "a; reboot", "-oProxyCommand"].map((name, at) => node(at, "alive", name)));
const NAS = idOf(0);

it("gives a command for ssh, and for every port on a remote page", () => {
  expect([commandFor(nodes, NAS, 22, false), commandFor(nodes, NAS, 80, true), commandFor(nodes, NAS, 80, false)]).toEqual(["kith ssh nas", "kith forward nas:80", undefined]);
});

it("uses the ID in a command if the name is ambiguous or no plain word", () => {
  for (const id of [1, 3, 4].map(idOf)) expect(commandFor(nodes, id, 22, false)).toBe(`kith ssh ${id}`);
});

it("reuses only a working forward to the same device and port", async () => {
  api.get.mockResolvedValue({ forwards: [{ to: "pi", port: 80, local: 1 }, { to: "nas", port: 80, local: 2 }, { to: "nas", port: 443, local: 3, problem: "in use" }] });
  api.post.mockResolvedValue({ local: 9 });
  expect(await forwardedUrl(nodes, NAS, 80)).toBe("http://127.0.0.1:2/");
  expect(await forwardedUrl(nodes, NAS, 443)).toBe("https://127.0.0.1:9/");
  expect(await forwardedUrl(nodes, idOf(1), 80)).toBe("http://127.0.0.1:9/");
  expect(api.post.mock.calls.filter(([path]) => path === "forward")).toEqual([["forward", { to: NAS, port: 443, local: 0 }], ["forward", { to: idOf(1), port: 80, local: 0 }]]);
});

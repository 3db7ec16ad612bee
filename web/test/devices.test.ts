import { expect, it } from "vitest";
import { choicesOf } from "../src/devices/choices";
import type { NodeState } from "../src/shapes";

const device = (digit: string, label: string, state: NodeState = "alive") => ({ id: digit.repeat(64), label, state, addrs: [], relay: false, mailbox: false, since_ms: 1, banned: false });

it("offers offline devices, tells namesakes apart, and leaves out this, banned and removed devices", () => {
  const nodes = [device("0", "me"), device("1", "pi"), device("2", "pi", "failed"), device("3", "banned"), device("4", "removed")];
  const peers = [device("1", "pi", "failed"), { ...device("3", "banned"), banned: true }, device("5", "Attic\u202e", "unknown"), { ...device("6", "address"), id: null }];
  const choices = choicesOf({ me: "0".repeat(64), nodes: new Map(nodes.map((node) => [node.id, node])) }, peers, [{ id: "4".repeat(64), role: "removed" }]);
  expect(choices.map(({ text }) => text)).toEqual(["Attic\\u{202e} (offline)", "pi (11111111)", "pi (22222222, offline)"]);
});

import { expect, it } from "vitest";
import { deliveryLine, detailOf, stateOf } from "../src/deliveries";

it("shows the progress of a transfer, and otherwise the escaped reason", () => {
  expect(detailOf({ state: "transferring", why: "", bytes: 200, bytes_done: 99 })).toBe("49 %");
  expect(detailOf({ state: "transferring", why: "", bytes: 0, bytes_done: 0 })).toBe("0 %");
  expect(detailOf({ state: "waiting", why: "\u202ebob is offline", bytes: 1, bytes_done: 0 })).toBe("\\u{202e}bob is offline");
});

it("says at both ends that a held file has arrived, and why another one waits", () => {
  const held = { with: "b", label: "bob", state: "waiting", held: true, why: "it is held", bytes: 1, bytes_done: 0 } as const;
  const large = { ...held, held: false, why: "too large to hold" };
  expect([stateOf(held), stateOf(large), stateOf({ ...held, state: "received" })]).toEqual(["arrived", "waiting", "received"]);
  expect([deliveryLine(held, "sent"), deliveryLine(held, "incoming"), deliveryLine(large, "sent")])
    .toEqual(["Arrived on bob, so this device can be off: it is held", "From bob: it is held", "Waiting for bob to download it: too large to hold"]);
});

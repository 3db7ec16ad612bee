import { expect, it } from "vitest";
import { inWrittenOrder } from "../src/order";

it("a late message goes before those that were written after it", () => {
  const letters = new Map([
    ["first", { order: 1, received_ms: 10 }],
    ["third", { order: 3, received_ms: 20 }],
    ["second", { order: 2, received_ms: 30 }],
    ["fourth", { order: 4, received_ms: 40 }],
  ]);
  expect(inWrittenOrder(letters).map(({ key, place }) => [key, place])).toEqual([["first", 10], ["second", 20], ["third", 20], ["fourth", 40]]);
});

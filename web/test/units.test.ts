import { expect, it } from "vitest";
import { withoutUnit, withUnit } from "../src/units";

it("shows settings in the largest exact unit", () => {
  expect(["1125899906842624", "1073741824", "1000000", "1025", "0"].map((value) => withUnit(value, "bytes"))).toEqual(["1 PiB", "1 GiB", "1 MB", "1025 B", "0"]);
  expect(["604800.0", "90", "0.25", "auto", ""].map((value) => withUnit(value, "seconds"))).toEqual(["7 d", "90 s", "250 ms", "auto", ""]);
  expect([withUnit("12582912", "bytes_per_second"), withUnit("4096", "count"), withUnit("4096", null)]).toEqual(["12 MiB/s", "4096", "4096"]);
});

it("reads units in any case, and leaves other input to the daemon", () => {
  expect([" 1.5gib ", "5 MB/s", "17", "-1 MiB", "5 h", "lots"].map((typed) => withoutUnit(typed, "bytes"))).toEqual(["1610612736", "5000000", "17", "-1 MiB", "5 h", "lots"]);
  expect([withoutUnit("2 h", "seconds"), withoutUnit("2 h", null)]).toEqual(["7200", "2 h"]);
});

it("reads back exactly what it shows", () => {
  let seed = 7;
  for (let round = 0; round < 2000; round += 1) {
    seed = (seed * 48_271) % 2_147_483_647;
    const bytes = String(seed * 2 ** (round % 20) + (round % 2));
    const seconds = String((seed % 10 ** (1 + (round % 9))) / 1000);
    expect(withoutUnit(withUnit(bytes, "bytes_per_second"), "bytes_per_second")).toBe(bytes);
    expect(withoutUnit(withUnit(seconds, "seconds"), "seconds")).toBe(seconds);
  }
});

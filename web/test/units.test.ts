import { expect, it } from "vitest";
import { withUnit } from "../src/units";

it("shows settings in the largest exact unit", () => {
  expect(["1125899906842624", "1073741824", "1000000", "1025", "0"].map((value) => withUnit(value, "bytes"))).toEqual(["1024 TiB", "1 GiB", "1 MB", "1025 B", "0"]);
  expect(["604800.0", "90", "0.25", "auto", ""].map((value) => withUnit(value, "seconds"))).toEqual(["7 d", "90 s", "250 ms", "auto", ""]);
  expect([withUnit("12582912", "bytes_per_second"), withUnit("4096", "count"), withUnit("4096", null)]).toEqual(["12 MiB/s", "4096", "4096"]);
});

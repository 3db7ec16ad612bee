import jsqr from "jsqr";
import { describe, expect, it } from "vitest";
import { modulesOf } from "../src/members/invitation";

const PIXELS = 4;

describe("the QR code of an invitation", () => {
  it("is read as its line, also if that is long", () => {
    for (const letters of [60, 300, 900]) {
      const line = `kithjoin1${"bkq4z2ypa7m".repeat(99).slice(0, letters)}`;
      const rows = modulesOf(line);
      const width = rows.length * PIXELS;
      const image = new Uint8ClampedArray(width * width * 4);
      for (let at = 0; at < width * width; at += 1) {
        const dark = rows[Math.floor(at / width / PIXELS)]?.[Math.floor((at % width) / PIXELS)];
        image.fill(dark ? 0 : 255, at * 4, at * 4 + 3);
        image[at * 4 + 3] = 255;
      }
      expect(jsqr(image, width, width)?.data).toBe(line.toUpperCase());
    }
  });
});

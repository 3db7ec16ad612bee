import { expect, test } from "vitest";
import { embeddedThumbnail } from "../src/folders/browser/exif";
import { TileCache } from "../src/folders/browser/thumbnails";

const SEEDS = 500;
const HEADER_BYTES = 38;
const ORIENTATION_AT = 31;

type Random = (below: number) => number;

function seeded(seed: number): Random {
  let state = Math.imul(seed, 0x9e_37_79_b9);
  return (below) => Math.floor(((state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0) / 2 ** 32) * below);
}

const segment = (marker: number, body: number[]): number[] => [0xff, marker, (body.length + 2) >> 8, (body.length + 2) & 255, ...body];

/** The start of a JPEG up to the end of its thumbnail, with any byte order, and with other tags. */
function photo(random: Random, isLinked = true, thumbnail?: number[]) {
  const little = random(2) === 0;
  const noise = (most: number): number[] => Array.from({ length: random(most) }, () => random(256));
  const word = (value: number, length: number): number[] => Array.from({ length }, (_, at) => (value >> (8 * (little ? at : length - 1 - at))) & 255);
  const tag = (id: number, value: number): number[] =>
    [...word(id, 2), ...(random(2) ? [word(3, 2), word(1, 4), word(value, 2), 0, 0] : [word(4, 2), word(1, 4), word(value, 4)]).flat()];
  const orientation = random(9);
  const body = thumbnail ?? noise(300);
  const tags = [...noise(5).map((id) => tag(id, 7)), ...(orientation ? [tag(0x1_12, orientation)] : [])];
  const gap = noise(20);
  const second = 14 + 12 * tags.length + gap.length;
  const tiff = [
    word(little ? 0x49_49 : 0x4d_4d, 2), word(42, 2), word(8, 4), word(tags.length, 2), ...tags, word(isLinked ? second : 0, 4), gap,
    word(2, 2), tag(0x2_01, second + 30), tag(0x2_02, body.length + 2), word(0, 4), 0xff, 0xd8, body,
  ].flat();
  return { bytes: Uint8Array.of(0xff, 0xd8, ...segment(0xe1, [...new TextEncoder().encode("Exif\0\0"), ...tiff])), body, orientation };
}

test("a thumbnail is found in any layout, and gets the photo's orientation", async () => {
  for (let seed = 0; seed < SEEDS; seed += 1) {
    const { bytes, body, orientation } = photo(seeded(seed));
    const found = [...new Uint8Array(await new Response(embeddedThumbnail(bytes.buffer)).arrayBuffer())];
    expect([found[ORIENTATION_AT], found.slice(HEADER_BYTES)], `seed ${seed}`).toEqual([orientation || 1, body]);
  }
});

test("a thumbnail that is cut off or unlinked is not used", () => {
  for (let seed = 0; seed < SEEDS; seed += 1) {
    const random = seeded(seed);
    const { bytes } = photo(random);
    expect(embeddedThumbnail(bytes.buffer.slice(0, random(bytes.length))), `seed ${seed}`).toBeUndefined();
    expect(embeddedThumbnail(photo(random, false).bytes.buffer), `seed ${seed}`).toBeUndefined();
  }
});

const isUsed = (...all: number[]): boolean => embeddedThumbnail(Uint8Array.from(all).buffer) !== undefined;
const frame = (width: number, height: number): number[] => segment(0xc0, [8, height >> 8, height & 255, width >> 8, width & 255, 3]);

test("the thumbnail of an edited photo is not used", () => {
  const { bytes } = photo(seeded(1), true, frame(160, 120));
  const shapes = [[4000, 3000], [6000, 4000], [3000, 4000], [3000, 3000], [4000, 1000]] as const;
  expect(shapes.map(([width, height]) => isUsed(...bytes, ...frame(width, height)))).toEqual([true, true, false, false, false]);
  expect(isUsed(0xff, 0xd8, ...segment(0xe0, [...new TextEncoder().encode("JFIF")]), ...bytes.slice(2), ...frame(4000, 3000))).toBe(false);
});

test("damaged bytes never throw, and never yield more than was read", () => {
  for (let seed = 0; seed < SEEDS; seed += 1) {
    const random = seeded(seed);
    const { bytes } = photo(random);
    for (let round = 0; round < 20; round += 1) {
      bytes[random(bytes.length)] = [0, 255][random(4)] ?? random(256);
      expect(embeddedThumbnail(bytes.buffer)?.size ?? 0, `seed ${seed}`).toBeLessThan(bytes.length + HEADER_BYTES);
    }
  }
});

test("a full cache drops the tile that was shown longest ago", () => {
  const cache = new TileCache();
  for (const key of "abcdae") cache.add(key, { width: 2048 } as HTMLCanvasElement);
  expect([..."abcde"].filter((key) => cache.take(key)).join("")).toBe("acde");
});

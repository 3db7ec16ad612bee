// Loads the pictures of a grid once they are in view, a few at a time, and caches them.

import { type Readable, readContent } from "../content";
import { embeddedThumbnail } from "./exif";

export interface Photo extends Readable {
  bytes: number;
  modified_ms: number;
  /** Its media type. */
  type: string;
}

/** A browser has six connections to kith, and the page needs some for itself. */
const AT_ONCE = 3;
/** One piece, the least that the daemon can fetch. An Exif segment has at most 64 KiB. */
const HEAD_BYTES = 128 << 10;
/** A larger picture without a thumbnail is loaded only for its preview. */
const WHOLE_BYTES = 32 << 20;
const TILE_PIXELS = 320;
/** Cameras pad a 3:2 photo to a 4:3 thumbnail. This share of its height has no black bars. */
const UNPADDED = 0.88;
/** 64 MiB: about 1,500 embedded thumbnails, or 160 other pictures. */
const CACHE_PIXELS = 16 << 20;

/** Drops the tiles that were least recently added. */
export class TileCache {
  #tiles = new Map<string, HTMLCanvasElement>();
  #pixels = 0;

  /** Removes a tile, and returns it. */
  take(key: string): HTMLCanvasElement | undefined {
    const tile = this.#tiles.get(key);
    this.#tiles.delete(key);
    if (tile) this.#pixels -= costOf(tile);
    return tile;
  }

  add(key: string, tile: HTMLCanvasElement): void {
    this.take(key);
    this.#tiles.set(key, tile);
    this.#pixels += costOf(tile);
    for (const oldest of this.#tiles.keys()) if (this.#pixels > CACHE_PIXELS) this.take(oldest);
  }
}

/** The minimum bounds the number of tiny tiles. */
const costOf = ({ width }: HTMLCanvasElement): number => Math.max(width, 64) ** 2;
const cache = new TileCache();

/** The photos that were read, and gave no picture. */
const undecoded = new Set<string>();
const decodable = new Map<string, Promise<boolean>>();

/** What each box loads, and the boxes in view that wait for their turn. */
const jobs = new WeakMap<Element, () => Promise<void>>();
const waiting = new Set<Element>();
let loading = 0;
let observer: IntersectionObserver | undefined;

/** Puts a photo's tile into `box` once that is in view. Returns the function that ends this. */
export function showThumbnail(box: Element, photo: Photo): () => void {
  const key = JSON.stringify(photo);
  const stopper = new AbortController();
  jobs.set(box, async () => {
    // After a failure the icon stays, and the preview tells the reason.
    const tile = cache.take(key) ?? (undecoded.has(key) ? null : await fetchTile(photo, stopper.signal).catch(() => undefined));
    if (tile === null) undecoded.add(key);
    if (tile) cache.add(key, tile);
    if (tile && !stopper.signal.aborted) box.replaceChildren(tile);
  });
  observer ??= new IntersectionObserver((changes) => {
    for (const { target, isIntersecting } of changes) waiting[isIntersecting ? "add" : "delete"](target);
    loadMore();
  }, { rootMargin: "200px" });
  observer.observe(box);
  return () => {
    observer?.unobserve(box);
    waiting.delete(box);
    stopper.abort();
    box.replaceChildren();
  };
}

function loadMore(): void {
  for (const box of waiting) {
    if (loading >= AT_ONCE) return;
    waiting.delete(box);
    observer?.unobserve(box);
    loading += 1;
    void jobs.get(box)?.().finally(() => {
      loading -= 1;
      loadMore();
    });
  }
}

/** A `picture` passes over a source whose type the browser cannot decode, and then has none. */
function probe(type: string): Promise<boolean> {
  const image = new Image();
  document.createElement("picture").append(Object.assign(document.createElement("source"), { type, srcset: "/kith.svg" }), image);
  return new Promise((answer) => Object.assign(image, { onload: () => answer(true), onerror: () => answer(false), src: "" }));
}

function canDecode(type: string): Promise<boolean> {
  if (!decodable.has(type)) decodable.set(type, probe(type));
  return decodable.get(type) as Promise<boolean>;
}

/** Null if the photo has no picture that this browser can show. */
async function fetchTile(photo: Photo, signal: AbortSignal): Promise<HTMLCanvasElement | null> {
  if (!(await canDecode(photo.type))) return null;
  const head = photo.type === "image/jpeg" ? await readContent(photo, `0-${HEAD_BYTES - 1}`, signal) : new ArrayBuffer(0);
  if (head.byteLength >= photo.bytes) return draw(new Blob([head]));
  // Phones export HEIC photos under the name of a JPEG.
  if (new TextDecoder().decode(head.slice(4, 12)) === "ftypheic" && !(await canDecode("image/heic"))) return null;
  const thumbnail = embeddedThumbnail(head);
  const tile = thumbnail ? await draw(thumbnail, UNPADDED) : null;
  if (tile || photo.bytes > WHOLE_BYTES) return tile;
  return draw(new Blob([head, await readContent(photo, `${head.byteLength}-`, signal)]));
}

/** Draws the square in the middle of a picture; null if that cannot be decoded. */
async function draw(picture: Blob, share = 1): Promise<HTMLCanvasElement | null> {
  const bitmap = await createImageBitmap(picture).catch(() => null);
  if (!bitmap) return null;
  const side = Math.ceil(Math.min(bitmap.width, bitmap.height) * share);
  const width = Math.min(side, TILE_PIXELS);
  const tile = Object.assign(document.createElement("canvas"), { width, height: width });
  const pen = tile.getContext("2d") as CanvasRenderingContext2D;
  pen.imageSmoothingQuality = "high";
  pen.drawImage(bitmap, (bitmap.width - side) / 2, (bitmap.height - side) / 2, side, side, 0, 0, width, width);
  bitmap.close();
  return tile;
}

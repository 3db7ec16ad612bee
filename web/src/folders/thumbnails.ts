// Loads the pictures of a grid once they are in view, a few at a time, and keeps them while the page is open.

import { h } from "../dom";
import type { ListedEntry as Entry } from "../shapes";
import { readable, readContent } from "./content";
import { embeddedThumbnail } from "./exif";

/** A browser has six connections to kith, and the page needs some for itself. */
const AT_ONCE = 3;
/** One piece: the least that the daemon can fetch and verify. An Exif segment has at most 64 KiB. */
const HEAD_BYTES = 128 << 10;
/** A larger picture without a thumbnail is loaded only for its preview. */
const WHOLE_BYTES = 32 << 20;
const TILE_PIXELS = 320;
/** Cameras pad a 3:2 photo to a 4:3 thumbnail. This share of its height is free of the black bars. */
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

export class Thumbnails {
  #files = new WeakMap<Element, Entry>();
  #waiting = new Set<Element>();
  #loading = 0;
  #stopper = new AbortController();
  #observer = new IntersectionObserver((changes) => {
    for (const { target, isIntersecting } of changes) this.#waiting[isIntersecting ? "add" : "delete"](target);
    this.#loadMore();
  }, { rootMargin: "200px" });

  /** Appends the file's picture to `box` once that is in view. */
  add(box: Element, file: Entry): void {
    this.#files.set(box, file);
    this.#observer.observe(box);
  }

  /** Ends all transfers. */
  stop(): void {
    this.#observer.disconnect();
    this.#waiting.clear();
    this.#stopper.abort();
  }

  #loadMore(): void {
    for (const box of this.#waiting) {
      if (this.#loading >= AT_ONCE) return;
      this.#waiting.delete(box);
      this.#observer.unobserve(box);
      void this.#load(box, this.#files.get(box) as Entry);
    }
  }

  async #load(box: Element, file: Entry): Promise<void> {
    const key = JSON.stringify([file.path, file.content, file.modified_ms, file.bytes]);
    this.#loading += 1;
    // After a failure the icon stays, and the preview tells the reason.
    const tile = cache.take(key) ?? (await fetchTile(file, this.#stopper.signal).catch(() => undefined));
    if (tile) {
      cache.add(key, tile);
      box.append(tile);
    }
    this.#loading -= 1;
    this.#loadMore();
  }
}

async function fetchTile(file: Entry, signal: AbortSignal): Promise<HTMLCanvasElement | undefined> {
  const head = file.media_type === "image/jpeg" ? await readContent(readable(file), `0-${HEAD_BYTES - 1}`, signal) : new ArrayBuffer(0);
  if (head.byteLength >= file.bytes) return draw(new Blob([head]));
  const thumbnail = embeddedThumbnail(head);
  const tile = thumbnail && (await draw(thumbnail, UNPADDED).catch(() => undefined));
  if (tile || file.bytes > WHOLE_BYTES) return tile;
  return draw(new Blob([head, await readContent(readable(file), `${head.byteLength}-`, signal)]));
}

/** Draws the square in the middle of a picture. */
async function draw(picture: Blob, share = 1): Promise<HTMLCanvasElement> {
  const bitmap = await createImageBitmap(picture);
  const side = Math.ceil(Math.min(bitmap.width, bitmap.height) * share);
  const width = Math.min(side, TILE_PIXELS);
  const tile = h("canvas", { width, height: width });
  const pen = tile.getContext("2d") as CanvasRenderingContext2D;
  pen.imageSmoothingQuality = "high";
  pen.drawImage(bitmap, (bitmap.width - side) / 2, (bitmap.height - side) / 2, side, side, 0, 0, width, width);
  bitmap.close();
  return tile;
}

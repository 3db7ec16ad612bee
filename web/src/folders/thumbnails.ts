// Loads the pictures of a grid once they are in view, a few at a time.

import { addressOfContent, keyOf, type Readable } from "./content";

/** A browser has six connections to kith, and the page needs some for itself. */
const AT_ONCE = 3;

export class Thumbnails {
  #files = new WeakMap<Element, Readable>();
  #waiting = new Set<HTMLImageElement>();
  #loading = new Set<HTMLImageElement>();
  #key: Promise<string> | undefined;
  #observer = new IntersectionObserver((changes) => {
    for (const { target, isIntersecting } of changes) this.#waiting[isIntersecting ? "add" : "delete"](target as HTMLImageElement);
    this.#load();
  }, { rootMargin: "200px" });

  constructor(readonly folder: string) {}

  add(image: HTMLImageElement, file: Readable): HTMLImageElement {
    this.#files.set(image, file);
    this.#observer.observe(image);
    return image;
  }

  /** Ends all transfers. */
  stop(): void {
    this.#observer.disconnect();
    this.#waiting.clear();
    for (const image of this.#loading) image.src = "data:,";
  }

  #load(): void {
    for (const image of this.#waiting) {
      if (this.#loading.size >= AT_ONCE) return;
      this.#waiting.delete(image);
      this.#observer.unobserve(image);
      this.#loading.add(image);
      const end = (): void => {
        this.#loading.delete(image);
        this.#load();
      };
      // The icon behind the picture stays, and the preview tells the reason.
      const fail = (): void => {
        this.#key = undefined;
        image.remove();
        end();
      };
      image.addEventListener("load", end);
      image.addEventListener("error", fail);
      (this.#key ??= keyOf(this.folder)).then((key) => (image.src ||= addressOfContent(this.#files.get(image) ?? {}, key)), fail);
    }
  }
}

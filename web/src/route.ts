// The address of a view, such as `#/folders?folder=…`. It is in the fragment, so the daemon serves one page for all.

import { computed, signal } from "@preact/signals";

type Query = Record<string, string>;

/** Views whose name in the address differs from the name of their panel. */
const SLUGS: Query = { dashboard: "", peers: "devices", letters: "messages" };

/** Former views, and the views that have absorbed them. */
const MOVED = new Map([["members", "peers"], ["transfers", "files"]]);

/** Empty values are left out. */
export function addressOf(view: string, query: Query = {}): string {
  const text = new URLSearchParams(Object.entries(query).filter(([, value]) => value)).toString();
  return `#/${SLUGS[view] ?? view}${text && `?${text}`}`;
}

export function routeOf(hash: string): { view: string; query: URLSearchParams } {
  const [, slug = "", query] = /^#\/([^?]*)\??(.*)/.exec(hash) ?? [];
  return { view: Object.keys(SLUGS).find((view) => SLUGS[view] === slug) ?? MOVED.get(slug) ?? slug, query: new URLSearchParams(query) };
}

/** Shows a view at once, and adds it to the browser's history. */
export function go(view: string, query?: Query): void {
  const address = addressOf(view, query);
  if (address !== (location.hash || "#/")) history.pushState(null, "", address);
  dispatchEvent(new Event("hashchange"));
}

/** Updates the address of a view if it is the current one, without a new history entry. */
export function replace(view: string, query: Query): void {
  if (routeOf(location.hash).view !== view) return;
  history.replaceState(null, "", addressOf(view, query));
  dispatchEvent(new Event("hashchange"));
}

const hash = signal("");

export const place = computed(() => routeOf(hash.value));

/** A parameter of the address; empty if it has none of that name. */
export const parameter = (name: string): string => place.value.query.get(name) ?? "";

const read = (): void => void (hash.value = location.hash);

export function followAddress(): void {
  read();
  addEventListener("hashchange", read);
}

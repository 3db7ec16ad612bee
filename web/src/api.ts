// The client of the control API: the session's header, and errors.

import type { Problem } from "./shapes";

const BASE = "/api/v1/";
const STORED = "kith-page-key";

/** An error answer of the daemon. */
export class Refused extends Error {
  constructor(readonly problem: Problem) {
    super(problem.what);
  }
}

let pageKey = "";
let over: (() => void) | null = null;

export function useKey(key: string): void {
  pageKey = key;
  localStorage.setItem(STORED, key);
}

/** The page key of the session; empty if there is none. */
export function storedKey(): string {
  return localStorage.getItem(STORED) ?? "";
}

export function dropKey(): void {
  pageKey = "";
  localStorage.removeItem(STORED);
}

export function whenOver(call: () => void): void {
  over = call;
}

const headers = (): Record<string, string> => ({ "X-Kith-Page": pageKey });

/** Sends a request with the page key. Uses the new key if another tab has renewed the session. */
export async function send(path: string, init: RequestInit = {}): Promise<Response> {
  if (!pageKey) pageKey = storedKey();
  const ask = () =>
    fetch(BASE + path, {
      credentials: "same-origin",
      cache: "no-store",
      ...init,
      headers: { ...headers(), ...(init.headers as Record<string, string> | undefined) },
    });
  let answer = await ask();
  if (answer.status === 401 && storedKey() && storedKey() !== pageKey) {
    pageKey = storedKey();
    answer = await ask();
  }
  if (answer.status === 401 && path !== "session") over?.();
  return answer;
}

async function read<T>(answer: Response): Promise<T> {
  let body: any = null;
  try {
    body = await answer.json();
  } catch {
    body = null;
  }
  // Some answers are only a status.
  if (answer.ok) return body as T;
  throw new Refused(
    body?.error ?? {
      code: "internal",
      what: "Request failed",
      why: `kith returned HTTP ${answer.status}`,
      try: "check the log",
    },
  );
}

async function ask<T>(path: string, init: RequestInit): Promise<T> {
  let answer: Response;
  try {
    answer = await send(path, init);
  } catch {
    throw new Refused({
      code: "unavailable",
      what: "Request failed",
      why: "kith is not running at " + location.host,
      try: "kith up",
    });
  }
  return read<T>(answer);
}

export const get = <T>(path: string): Promise<T> => ask<T>(path, {});

export const post = <T>(path: string, body: unknown = {}): Promise<T> =>
  ask<T>(path, {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify(body),
  });

/** Hands over a part of a file. */
export const put = <T>(path: string, part: Blob): Promise<T> =>
  ask<T>(path, { method: "PUT", headers: { "Content-Type": "application/octet-stream" }, body: part });

export const remove = <T>(path: string): Promise<T> => ask<T>(path, { method: "DELETE" });

// The client of the control API: the session's header, and errors.

import * as database from "idb-keyval";
import type { Problem } from "./shapes";

const BASE = "/api/v1/";
const STORED = "kith-page-key";
const SEED = "kith-seed";

/** An error answer of the daemon. */
export class Refused extends Error {
  constructor(readonly problem: Problem) {
    super(problem.what);
  }
}

let over: (() => void) | null = null;

const utf8 = (text: string): BufferSource => new TextEncoder().encode(text);

/** Stores a new session. The seed becomes a key that no script can export, because another user may serve a false page
 *  at this address while kith is stopped. */
export async function useKey(key: string, seed: string): Promise<void> {
  await database.set(SEED, await crypto.subtle.importKey("raw", utf8(seed), { name: "HMAC", hash: "SHA-256" }, false, ["sign"]));
  localStorage.setItem(STORED, key);
}

/** The page key of the session; empty if there is none. */
export function storedKey(): string {
  return localStorage.getItem(STORED) ?? "";
}

export async function dropKey(): Promise<void> {
  localStorage.removeItem(STORED);
  await database.del(SEED);
}

export function whenOver(call: () => void): void {
  over = call;
}

/** Whether the session has ended. A sign-out on this device withdraws the host names of other devices, hence 421. */
export const isOver = ({ status }: Response): boolean => status === 401 || status === 421;

/** Replaces a refused page key with the one for this run of the daemon. */
async function renewKey(refused: string, run: string | null): Promise<void> {
  if (!refused || !run) return;
  const seed = await database.get<CryptoKey>(SEED);
  if (!seed) return;
  const mac = new Uint8Array(await crypto.subtle.sign("HMAC", seed, utf8(run)));
  // Another tab may have signed in or out meanwhile.
  if (refused === storedKey()) localStorage.setItem(STORED, Array.from(mac, (byte) => byte.toString(16).padStart(2, "0")).join(""));
}

/** Sends a request with the page key, and again if a restart or another tab has changed that key. */
export async function send(path: string, init: RequestInit = {}): Promise<Response> {
  const sent = storedKey();
  const ask = () =>
    fetch(BASE + path, {
      credentials: "same-origin",
      cache: "no-store",
      ...init,
      headers: { "X-Kith-Page": storedKey(), ...(init.headers as Record<string, string> | undefined) },
    });
  let answer = await ask();
  if (answer.status === 401) {
    await renewKey(sent, answer.headers.get("X-Kith-Run"));
    if (storedKey() !== sent) answer = await ask();
  }
  if (isOver(answer) && path !== "session") over?.();
  return answer;
}

async function read<T>(answer: Response): Promise<T> {
  const body = await answer.json().catch(() => null);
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

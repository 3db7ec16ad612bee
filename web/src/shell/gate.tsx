// The screen without a session: says why there is none, and how to get one.

import { signal } from "@preact/signals";
import type { VNode } from "preact";
import { leave } from "../session";
import { Muted } from "../ui/parts";

const REASONS = {
  none: ["Sign in", "To get a sign-in link, run:"],
  link: ["This link no longer works", "It has been used, has expired, or is from before a restart of kith. To get a new one, run:"],
  session: ["Session expired", "To sign in again, run:"],
  grant: ["Access ended", "The grant was revoked, or you have signed out on your own device. To try again, run there:"],
  left: ["Signed out", "This browser no longer has access. To sign in again, run:"],
} as const;

type Reason = keyof typeof REASONS;

/** Why the page is shut. Only a new link opens it. */
export const shutBecause = signal<Reason | null>(null);
/** Ends the event stream. */
export const left = new AbortController();

export function shut(reason: Reason): void {
  shutBecause.value ??= reason;
  document.title = "kith";
}

export function signOut(): void {
  void leave().finally(() => {
    left.abort();
    // A request may have found the session gone already.
    shutBecause.value = "left";
    shut("left");
  });
}

export function Gate({ reason }: { reason: Reason }): VNode {
  const [title, words] = REASONS[reason];
  return (
    <main id="gate">
      <div class="gate-box" role="alert">
        <img src="/kith.svg" alt="" width={44} height={44} />
        <h1>{title}</h1>
        <p>{words}</p>
        <pre><code>kith open</code></pre>
        <Muted>
          For a remote device, add its name. Add -c and -p if kith was started with them. Each link works once, within ten minutes.
        </Muted>
      </div>
    </main>
  );
}

// Shows an error of the daemon: what failed, why, the remedy, and the candidates for a name.

import type { ComponentChildren, VNode } from "preact";
import { Refused } from "../api";
import { nameOf, short, visible } from "../words";

interface Props {
  error: unknown;
  /** Is called with the ID of the chosen candidate. */
  pick?: ((id: string) => void) | undefined;
}

/** An error that the page itself has found. */
export const refusal = (what: string, why: string, remedy = ""): Refused => new Refused({ code: "refused", what, why, try: remedy });

export function Failure({ error, pick }: Props): VNode {
  if (!(error instanceof Refused)) {
    return <div class="failure"><strong>Unexpected error in the web UI</strong><p>{visible(error, 300)}</p></div>;
  }
  const { what, why, try: remedy, candidates = [] } = error.problem;
  return (
    <div class="failure">
      <strong>{visible(what, 300)}</strong>
      <p>{visible(why, 600)}</p>
      {remedy && <p class="muted">Try: {visible(remedy, 400)}</p>}
      {candidates.length > 0 && (
        <ul class="candidates">
          {candidates.map((one) => {
            const words = `${nameOf(one)} (${short(one.id)})`;
            return <li key={one.id}>{pick ? <button type="button" class="small" onClick={() => pick(one.id)}>{words}</button> : words}</li>;
          })}
        </ul>
      )}
    </div>
  );
}

/** The place for an error, which screen readers announce. */
export const Alert = ({ error, pick }: Props): VNode => <div role="alert">{error !== undefined && <Failure error={error} pick={pick} />}</div>;

interface LoadedProps<T> {
  query: { value?: T | undefined; error?: unknown };
  waiting?: string | undefined;
  children: (value: T) => ComponentChildren;
}

/** Shows an answer, or why there is none. */
export function Loaded<T>({ query: { value, error }, waiting = "Loading…", children }: LoadedProps<T>): VNode {
  if (error !== undefined) return <Failure error={error} />;
  return value === undefined ? <p class="muted">{waiting}</p> : <>{children(value)}</>;
}

// Reads the policy of a hosted replica from what the user typed.

import { Refused } from "../api";
import { withoutUnit } from "../units";

/** The unit is required: "90", read as seconds, would expire the history. */
function amount(typed: string, unit: string, example: string): number {
  const value = withoutUnit(typed, unit);
  if (value !== typed && /^[1-9]\d*$/.test(value)) return Number(value);
  throw new Refused({ code: "usage", what: `Cannot use "${typed}"`, why: "It needs a positive number and a unit.", try: example });
}

export const policyOf = (keep: string, max: string): { keep_s: number; max_bytes: number } =>
  ({ keep_s: amount(keep, "seconds", "90 d"), max_bytes: max === "" || max === "0" ? 0 : amount(max, "bytes", "200 GiB") });

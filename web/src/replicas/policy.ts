// Reads the policy of a hosted replica from what the user typed.

import { Refused } from "../api";
import { SCALES } from "../units";

/** The unit is required: "90", read as seconds, would expire the history. "Mb" may mean bits, so the daemon refuses it, too. */
function amount(typed: string, unit: string, example: string): number {
  const [, number, name] = /^\s*([\d.]+)\s*(?![KMGT]b)([A-Za-z]+)\s*$/.exec(typed) ?? [];
  const [, factor = 0] = SCALES[unit]?.find(([one]) => one.toLowerCase() === name?.toLowerCase()) ?? [];
  const value = Math.round(Number(number) * factor);
  if (value > 0) return value;
  throw new Refused({ code: "usage", what: `Cannot use "${typed}"`, why: "It needs a positive number and a unit.", try: example });
}

export const policyOf = (keep: string, max: string): { keep_s: number; max_bytes: number } =>
  ({ keep_s: amount(keep, "seconds", "90 d"), max_bytes: max === "" || max === "0" ? 0 : amount(max, "bytes", "200 GiB") });

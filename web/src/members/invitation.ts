// The request for an invitation, and its QR code.

import { encode } from "uqr";
import type { AskInvitation, Member } from "../shapes";
import { textIn } from "../ui/form";

/** Light cells around the code, which cameras need. */
const BORDER = 4;

/** The modules of the QR code. Capitals need less space, and the daemon accepts them. */
export const modulesOf = (line: string): boolean[][] => encode(line.toUpperCase(), { ecc: "L", border: BORDER }).data;

export function termsOf(data: FormData, replaced?: Member): AskInvitation {
  const lifetime = textIn(data, "lifetime");
  const name = textIn(data, "name");
  const uses = data.has("unlimited") ? { unlimited: true } : { uses: Number(textIn(data, "uses")) };
  return {
    ...(replaced ? { replace: replaced.id } : uses),
    ...(lifetime ? { lifetime_s: Number(lifetime) } : { forever: true }),
    ...(name ? { name } : {}),
  };
}

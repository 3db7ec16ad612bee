import { expect, it } from "vitest";
import { memberLine } from "../src/folders/words";
import { resultLines } from "../src/replicas/words";
import type { MemberProgress, ReplicaVerified } from "../src/shapes";

const NAS = { id: "1", label: "nas" };

const line = (replica: object): string => memberLine({ ...NAS, presence: "online", backlog: 2, writer: false, copy: { state: "incomplete" }, replica } as MemberProgress, 61_000);

it("describes a replica as encrypted, with what it has reported", () => {
  expect(line({ bytes: 0, max_bytes: 2 ** 30, keep_s: 86_400, verified_ms: 1000 }))
    .toBe("nas: encrypted backup · online · lacks 2 changes · 0 B · quota 1.0 GiB · keeps 1 d · verified 60 s ago");
  expect(line({ bytes: null, keep_s: null })).toBe("nas: encrypted backup · online · lacks 2 changes · not verified yet");
});

it("reports no damage only if a verification found none", () => {
  const sound = { files: 2, bytes: 9, decrypted: 5, log_repaired: false, repaired: 0, lost: 0, lost_paths: [], missing: 0 };
  const lines = (found: Partial<ReplicaVerified>): string[] => resultLines({ ...NAS, error: null, verified: { ...sound, ...found } }, "verify").map(({ text }) => text);
  const checked = "Checked 2 files (9 B), decrypted 5 B.";
  expect(lines({})).toEqual([`${checked} No damage.`]);
  expect(lines({ log_repaired: true, repaired: 1 })).toEqual([checked, "Repaired its list of files.", "Repaired 1 file."]);
  expect(lines({ lost: 2, lost_paths: ["a"], missing: 2 })).toEqual([checked, "Could not repair 2 files: a and others"]);
  expect(lines({ missing: 1 })).toEqual([checked, "Old versions lack 1 item, which cannot be repaired."]);
});

it("reports a replica's error instead of success", () => {
  expect(resultLines({ ...NAS, error: "it is offline", verified: null }, "rekey")).toEqual([{ text: "Failed on nas: it is offline", warning: true }]);
});

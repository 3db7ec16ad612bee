// Decides the words and the colour of every health pill. Only what is known to be safe is green.

import { stateWords } from "../folders/words";
import type { DeviceHealth, Folder, HealthProblem } from "../shapes";
import type { State } from "../store";
import { count, stateName } from "../words";
import { isNote, listOf, needsAttention } from "./problems";

/** The gravest first. */
const TONES = ["critical", "warning", "busy", "neutral", "safe"] as const;

export interface Verdict {
  words: string;
  tone: (typeof TONES)[number];
}

const HEALTHY: Verdict = { words: "healthy", tone: "safe" };
const neutral = (words: string): Verdict => ({ words, tone: "neutral" });

/** A sort key that puts the gravest first. */
export const rankOf = ({ tone }: Verdict): number => TONES.indexOf(tone);

function ofProblems(list: readonly HealthProblem[]): Verdict | null {
  const problems = list.filter((problem) => !isNote(problem));
  const unmuted = problems.filter(needsAttention);
  if (problems.length === 0) return null;
  if (unmuted.length === 0) return neutral(`${problems.length} muted`);
  return { words: count(unmuted.length, "problem"), tone: unmuted.some(({ severity }) => severity === "critical") ? "critical" : "warning" };
}

function ofOnlyHere(folders: readonly Folder[]): Verdict | null {
  const files = folders.reduce((sum, { safety }) => sum + (safety?.only_here ?? 0), 0);
  return files > 0 ? neutral(`${count(files, "file")} only here`) : null;
}

/** A folder shows its trouble at once, whereas the list waits for some kinds to last. */
const isTroubled = ({ state, problem, notices = [] }: Folder): boolean =>
  state === "missing" || state === "held" || !!problem || notices.some((notice) => notice.problem);

/** `folders` is undefined until they are loaded. */
export function networkVerdict({ status, stream }: Pick<State, "status" | "stream">, folders: readonly Folder[] | undefined): Verdict {
  if (!status || stream !== "live") return neutral("unknown");
  const known = ofProblems(listOf(status)) ?? ofOnlyHere(folders ?? []);
  if (known) return known;
  if (status.unknown_devices) return neutral(`${count(status.unknown_devices, "device")} unknown`);
  const conflicts = folders?.reduce((sum, folder) => sum + folder.conflicts, 0);
  if (conflicts) return neutral(count(conflicts, "conflict"));
  return !folders || folders.some(isTroubled) ? neutral("checking") : HEALTHY;
}

/** `state` and `problems` come from the event stream, which is more current than the report. */
export function deviceVerdict(state: string, report: DeviceHealth | undefined, problems: readonly HealthProblem[]): Verdict {
  const known = ofProblems(problems);
  if (known) return known;
  if (state !== "alive") return neutral(stateName(state));
  return report?.health === "ok" ? HEALTHY : neutral("unknown");
}

export function folderVerdict(folder: Folder, problems: readonly HealthProblem[]): Verdict {
  const { state, safety, members = [] } = folder;
  const words = stateWords(folder);
  if (state === "missing" || state === "held") return { words, tone: "critical" };
  if (state === "paused") return { words, tone: "warning" };
  const known = ofProblems(problems);
  if (known) return known;
  if (state === "syncing" || state === "scanning") return { words, tone: "busy" };
  if (folder.conflicts > 0) return { words: count(folder.conflicts, "conflict"), tone: "warning" };
  if (state !== "up_to_date") return neutral(words);
  const isEverywhere = members.every(({ backlog, presence, copy }) => backlog === 0 && presence !== "stopped" && copy?.state !== "unknown");
  const isSafe = isEverywhere && (safety?.copies ?? 0) > 1 && !isTroubled(folder) && !folder.left_out?.length;
  return ofOnlyHere([folder]) ?? { words, tone: isSafe ? "safe" : "neutral" };
}

// Reads the daemon's list of problems. Knows neither the DOM nor the network.

import { present } from "../clock";
import type { HealthProblem, Status } from "../shapes";
import { ago, dotted, nameOf, time, visible } from "../words";

/** Everything in the list, with notes and muted problems. */
export const listOf = (status: Status | null): HealthProblem[] => status?.problem_list ?? [];

export const isNote = ({ severity }: HealthProblem): boolean => severity === "note";

export const needsAttention = (problem: HealthProblem): boolean => !isNote(problem) && !problem.muted;

/** The problems and notes about a device. */
export const ofDevice = (status: Status | null, id: string): HealthProblem[] => listOf(status).filter(({ device }) => device.id === id);

/** The problems that any device has with a folder, without notes. */
export const ofFolder = (status: Status | null, path: string): HealthProblem[] =>
  listOf(status).filter((problem) => problem.folder?.path === path && !isNote(problem));

export const titleOf = ({ device, folder }: HealthProblem): string => (folder ? `${visible(folder.name, 80)} on ${nameOf(device)}` : nameOf(device));

/** A short form for a row that already names the device. */
export const briefOf = ({ folder, summary }: HealthProblem): string => `${folder ? `${visible(folder.name, 80)}: ` : ""}${visible(summary, 120)}`;

/** Since when it is known, how old that knowledge is, and for how long it is muted. */
export function timesOf({ since_ms: since, reported_ms: reported, muted, muted_until_ms: until }: HealthProblem, now = present()): string {
  const parts = [
    since && `began ${ago(since, now)} ago`,
    reported && `offline, last report ${ago(reported, now)} ago`,
    muted && `muted until ${until ? time(until, now) : "it ends"}`,
  ];
  return dotted(...parts);
}

/** Where to learn more: in a view, or on a device's card. */
export type Destination = { label: string } & ({ view: string; query?: Record<string, string> } | { device: string });

const VIEWS: Record<HealthProblem["area"], Destination> = {
  folders: { view: "folders", label: "Show folders" },
  devices: { view: "peers", label: "Show devices" },
  messages: { view: "letters", label: "Show messages" },
  ports: { view: "peers", label: "Show ports" },
  settings: { view: "settings", label: "Open settings" },
  log: { view: "log", label: "Show log" },
};

export function destinationOf({ area, device, folder }: HealthProblem, me: string): Destination {
  // The log and the settings here say nothing about another device. Its card leads to its own web UI.
  if (device.id !== me) return { device: device.id, label: "Show device" };
  if (folder) return { view: "folders", query: { details: folder.path }, label: "Show folder" };
  return VIEWS[area] ?? VIEWS.log;
}

// Texts about a device's health report. Each is empty if the fact is unknown.

import { present } from "../clock";
import type { DeviceHealth } from "../shapes";
import { ago, size, visible } from "../words";

type Report = DeviceHealth | undefined;

export function lastSeenOf(report: Report, now = present()): string {
  if (report?.online) return "now";
  return report?.last_seen_ms ? `${ago(report.last_seen_ms, now)} ago` : "";
}

export const versionOf = (report: Report): string => visible(report?.version, 24);

export const freeSpaceOf = (report: Report): string => (typeof report?.free_bytes === "number" ? size(report.free_bytes) : "");

export function reportLine(report: Report, now = present()): string {
  const seen = lastSeenOf(report, now);
  const version = versionOf(report);
  const free = freeSpaceOf(report);
  return [report?.online ? "online" : seen && `last seen ${seen}`, version && `kith ${version}`, free && `${free} free`].filter(Boolean).join(" · ");
}

// The views, and the tabs that lead to them. All but the first are loaded on demand.

import { computed } from "@preact/signals";
import type { ComponentType } from "preact";
import { Dashboard } from "../dashboard/view";
import { unread } from "../data";
import { isRunning } from "../files/entries";
import { transfers } from "../live";
import type { IconName } from "../ui/icons";
import { lazy } from "../ui/lazy";
import { place } from "../route";

export interface View {
  name: string;
  title: string;
  Content: ComponentType;
}

export interface Tab extends View {
  name: IconName;
  /** The views under this tab, if there are several. */
  sections?: View[];
  badge?: () => number;
}

const Graph = lazy(async () => (await import("../network/graph")).Graph);

export const TABS: readonly [Tab, ...Tab[]] = [
  { name: "dashboard", title: "Dashboard", Content: Dashboard },
  { name: "folders", title: "Folders", Content: lazy(async () => (await import("../folders/view")).FoldersView) },
  { name: "peers", title: "Devices", Content: lazy(async () => (await import("../devices/view")).DevicesView) },
  {
    name: "letters",
    title: "Messages",
    Content: lazy(async () => (await import("../messages/view")).MessagesView),
    badge: () => unread.value,
  },
  {
    name: "files",
    title: "Files",
    Content: lazy(async () => (await import("../files/view")).FilesView),
    badge: () => [...transfers.value.values()].filter(isRunning).length,
  },
  {
    name: "network",
    title: "Network",
    Content: Graph,
    sections: [
      { name: "network", title: "Graph", Content: Graph },
      { name: "relays", title: "Relays", Content: lazy(async () => (await import("../network/relays")).RelaysView) },
      { name: "log", title: "Log", Content: lazy(async () => (await import("../network/log")).LogView) },
    ],
  },
  { name: "settings", title: "Settings", Content: lazy(async () => (await import("../settings/view")).SettingsView) },
];

const viewsOf = (tab: Tab): View[] => [tab, ...(tab.sections ?? [])];

/** The view that the address names, or else the first. */
export const view = computed((): View => TABS.flatMap(viewsOf).find(({ name }) => name === place.value.view) ?? TABS[0]);
export const tab = computed((): Tab => TABS.find((one) => viewsOf(one).includes(view.value)) ?? TABS[0]);

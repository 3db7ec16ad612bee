// Creates the page.

import "./style/page.css";
import "./style/network.css";
import "./style/panels.css";
import "./style/dashboard.css";
import "./style/health.css";
import { whenOver } from "./api";
import type { App } from "./app";
import { Card } from "./card";
import { dashboardPanel } from "./dashboard/panel";
import { choicesOf } from "./devices/choices";
import { byId } from "./dom";
import { shutLeft, shutOut, shutOver } from "./gate";
import { help, listen } from "./keyboard";
import { Offline } from "./offline";
import { read } from "./operations";
import { filesPanel } from "./panels/files";
import { foldersPanel } from "./panels/folders";
import { lettersPanel } from "./panels/letters";
import { logPanel } from "./panels/log";
import { networkPanel } from "./panels/network";
import { peersPanel } from "./panels/peers";
import { Ports } from "./panels/ports";
import { relaysPanel } from "./panels/relays";
import { settingsPanel } from "./panels/settings";
import { Polled } from "./poll";
import { RestartBanner } from "./restart";
import { go } from "./route";
import { searchBox } from "./search";
import { enter, keyInAddress, leave } from "./session";
import type { DeviceHealth, Folders, Members, NetworkHealth, Peers } from "./shapes";
import { StatusLine } from "./status";
import { Store } from "./store";
import { follow } from "./stream";
import { Tabs } from "./tabs";
import { followTheme, switchTheme } from "./theme";
import { failed, tellNews } from "./toast";
import { together } from "./together.js";
import { focusSearch, topControls } from "./tools";
import { Uploads } from "./uploads";
import { Written } from "./written";

function build(store: Store, left: AbortController): void {
  /** Redraws after a change that is not in the store. */
  const refresh = (): void => tabs.update(store.state, store.state);
  const watched = (...names: string[]) => (): boolean => tabs.isShown(...names) && !document.hidden;
  let reports = new Map<string, DeviceHealth>();
  const app: App = {
    store,
    offline: new Offline(),
    written: new Written(),
    uploads: new Uploads(),
    wanted: "",
    chosen: "",
    devices: () => choicesOf(store.state, peers.value?.peers ?? [], members.value?.members ?? []),
    member: (id) => members.value?.members.find((member) => member.id === id),
    report: (id) => reports.get(id),
    folder: (path) => folders.value?.folders.find((folder) => folder.path === path),
    reload: () => {
      void folders.now();
      read("status", {}).then((data) => store.push({ name: "status", data }), failed);
    },
    fold: (shown) => {
      app.offline.shown = shown;
      app.offline.update(store.state);
      refresh();
    },
    find: (wanted) => {
      app.wanted = wanted;
      if (wanted && !tabs.isShown("peers", "network")) go("peers");
      refresh();
    },
    choose: (id) => {
      app.chosen = id;
      app.picture?.select(id);
      card.open(id);
      health.stale();
      refresh();
    },
    showTab: go,
    writeTo: (id) => go("letters", { with: id }),
  };
  const showDevices = (): void => {
    refresh();
    card.show();
  };
  const peers = new Polled<Peers>("peers", () => !document.hidden, showDevices);
  const members = new Polled<Members>("members", () => !document.hidden, showDevices);
  const health = new Polled<NetworkHealth>("health", () => !document.hidden && (tabs.isShown("dashboard", "peers") || app.chosen !== ""), ({ devices }) => {
    reports = new Map(devices.map((device) => [device.id, device]));
    showDevices();
  });
  // In every view, because the header says if changes are only here.
  const folders: Polled<Folders> = new Polled<Folders>("folders", () => !document.hidden, (value) => {
    status.update(store.state, value.folders);
    if (tabs.isShown("dashboard", "folders")) refresh();
  });
  const ports = new Ports(() => tabs.isShown("peers"));
  const card = new Card(app, peers, members, ports);
  const restart = new RestartBanner();
  const letters = lettersPanel(app, () => {
    refresh();
    status.count(letters.unread());
  });
  const network = networkPanel(app, peers, () => card.focus());
  const panels = [
    dashboardPanel(app, { folders, health, letters }),
    foldersPanel(app, folders),
    peersPanel(app, { peers, members, health }, ports),
    letters,
    filesPanel(app, watched("files")),
    { ...network, sections: { title: "Graph", others: [relaysPanel(app, watched("relays")), logPanel(app)] } },
    settingsPanel(() => void restart.refresh()),
  ];
  const tabs: Tabs = new Tabs(panels, () => store.state, () => app.chosen && app.choose(""));
  app.uploads.begin(app);
  const repaint = (): void => app.picture?.repaint();
  const theme = (): void => switchTheme(repaint);
  const signOut = (): void => void leave().finally(() => {
    left.abort();
    shutLeft();
  });
  const controls = topControls({ search: searchBox(app), theme, help, leave: signOut });
  const status = new StatusLine(controls, () => store.state);
  followTheme(repaint);
  listen(() => ({
    "/": focusSearch,
    "?": help,
    Escape: () => {
      const graph = network.graph();
      if (graph?.table.shown) return graph.table.toggle();
      const back = card.hasFocus ? card.id : "";
      app.choose("");
      if (back) graph?.picture.focus(back);
    },
    t: theme,
    s: () => go("settings"),
    9: () => go("relays"),
    0: () => go("log"),
    ...Object.fromEntries([..."1234567"].map((key, at) => [key, () => tabs.showNumber(at + 1)])),
    ...network.graph()?.keys,
  }));
  // Following the link would replace the address of the view.
  byId("skip").addEventListener("click", (event) => {
    event.preventDefault();
    byId("panels").focus();
  });
  store.listen((state, before) => {
    app.offline.update(state);
    // The status comes every 2 seconds.
    if (state.status !== before.status) for (const list of [folders, health]) list.stale();
    status.update(state, folders.value?.folders);
    tabs.update(state, before);
    card.update(state, before);
    if (state.stream === "live" && before.stream !== "live") void restart.refresh();
    // A lost connection is no news during a restart.
    if (!restart.isRestarting) tellNews(state, before);
  });
  tabs.follow();
}

async function begin(): Promise<void> {
  followTheme(() => undefined);
  const me = await enter();
  if (me === null) return shutOut();
  const store = new Store();
  whenOver(shutOver);
  const left = new AbortController();
  build(store, left);
  store.push({ name: "self", data: { id: me } });
  store.flush();
  await together((event) => store.push(event), follow, left.signal);
}

// Opening a link where the page is already open only changes the part after #, which does not reload the page.
addEventListener("hashchange", () => keyInAddress() && location.reload());
void begin();

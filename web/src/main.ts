// Creates the page.

import "./style/page.css";
import "./style/network.css";
import "./style/panels.css";
import { whenOver } from "./api";
import type { App } from "./app";
import { Card } from "./card";
import { byId } from "./dom";
import { shutLeft, shutOut, shutOver } from "./gate";
import { help, listen } from "./keyboard";
import { Picture } from "./network/picture";
import { filesPanel } from "./panels/files";
import { foldersPanel } from "./panels/folders";
import { lettersPanel } from "./panels/letters";
import { logPanel } from "./panels/log";
import { membersPanel } from "./panels/members";
import { peersPanel } from "./panels/peers";
import { Ports } from "./panels/ports";
import { relaysPanel } from "./panels/relays";
import { transfersPanel } from "./panels/transfers";
import { Offline } from "./offline";
import { Polled } from "./poll";
import { searchBox } from "./search";
import { enter, keyInAddress, leave } from "./session";
import type { Peers } from "./shapes";
import { StatusLine } from "./status";
import { together } from "./together.js";
import { Store } from "./store";
import { follow } from "./stream";
import { Tabs } from "./tabs";
import { TextTable } from "./texttable";
import { followTheme, switchTheme } from "./theme";
import { announce, tellNews } from "./toast";
import { pictureTools, settings, topControls } from "./tools";
import { Uploads } from "./uploads";
import { Written } from "./written";

function build(store: Store, left: AbortController): void {
  const picture = new Picture(byId("picture"), {
    choose: (id, byKey) => {
      app.choose(id);
      if (byKey) card.focus();
    },
    visit: (name, node) => announce(`${name}, ${node.row.state}`),
  });
  const app: App = {
    store,
    picture,
    offline: new Offline(),
    written: new Written(),
    uploads: new Uploads(),
    wanted: "",
    fold: (shown) => {
      app.offline.shown = shown;
      app.offline.update(store.state);
      hide();
      tabs.update(store.state, store.state);
    },
    find: (wanted) => {
      app.wanted = wanted;
      tabs.update(store.state, store.state);
    },
    choose: (id) => {
      picture.select(id);
      card.open(id);
      tabs.update(store.state, store.state);
    },
    showTab: (name) => tabs.show(name),
    writeTo: (id) => {
      tabs.show("letters");
      letters.writeTo(id);
    },
  };
  const peers = new Polled<Peers>("peers", () => !document.hidden, ({ peers }) => {
    picture.carry(peers);
    tabs.update(store.state, store.state);
    card.show();
  });
  const ports = new Ports(() => tabs.isShown("peers"));
  const letters = lettersPanel(app, () => {
    tabs.update(store.state, store.state);
    status.count(letters.unread());
  });
  const panels = [
    peersPanel(app, peers, ports),
    transfersPanel(app),
    filesPanel(app),
    letters,
    relaysPanel(app, () => tabs.isShown("relays")),
    logPanel(app),
    // Last, so that the number keys of the others stay.
    foldersPanel(app, () => tabs.isShown("folders") && !document.hidden),
    membersPanel(app, () => tabs.isShown("members") && !document.hidden),
  ];
  const card = new Card(app, peers, ports);
  const tabs: Tabs = new Tabs(panels, () => store.state, () => card.uncover());
  tabs.show("peers");
  app.uploads.begin(app);
  const text = new TextTable(app);
  const repaint = (): void => picture.repaint();
  const theme = (): void => switchTheme(repaint);
  const signOut = (): void => void leave().finally(() => {
    left.abort();
    shutLeft();
  });
  const controls = topControls({ search: searchBox(app), theme, help, leave: signOut });
  const status = new StatusLine(controls, () => store.state);
  pictureTools(picture, () => text.toggle());
  followTheme(repaint);
  listen({
    "/": () => byId("search").focus(),
    "?": help,
    Escape: () => {
      if (text.shown) return text.toggle();
      const back = card.hasFocus ? card.id : "";
      app.choose("");
      if (back) picture.focus(back);
    },
    f: () => picture.view.fit(),
    r: () => picture.arrange(),
    "+": () => picture.view.zoomBy(1.3),
    "-": () => picture.view.zoomBy(1 / 1.3),
    x: () => text.toggle(),
    t: theme,
    s: settings,
    ...Object.fromEntries(panels.map((_, at) => [String(at + 1), () => tabs.showNumber(at + 1)])),
  });
  const fold = byId<HTMLButtonElement>("offline");
  fold.addEventListener("click", () => app.fold(!app.offline.shown));
  /** Hides those who are offline, and says how many they are. */
  const hide = (): void => {
    const { offline } = app;
    picture.hide(offline.hidden);
    fold.hidden = offline.count === 0;
    fold.textContent = `${offline.count} offline`;
    fold.setAttribute("aria-pressed", String(offline.shown));
  };
  store.listen((state, before) => {
    if (app.offline.update(state)) hide();
    status.update(state);
    picture.update(state, before);
    tabs.update(state, before);
    card.update(state, before);
    text.update(state, before);
    tellNews(state, before);
    const empty = byId("empty");
    empty.hidden = !(state.whole && state.nodes.size <= 1);
    empty.textContent = "This node is alone. Press “Add a machine” to invite another one.";
  });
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

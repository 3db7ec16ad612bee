// The dashboard: what needs attention, folders, devices and recent changes.

import type { App } from "../app";
import { receive } from "../deliveries";
import { button, h, keyed, partOf, setAttr, setText } from "../dom";
import { actionOf, addFolder, resume } from "../folders/actions";
import { openVersions } from "../folders/history";
import { FolderOffers } from "../folders/offers";
import { progressOf, stateWords } from "../folders/words";
import type { LettersPanel } from "../panels/letters";
import { bar, fillBar, fillPill, hint } from "../panels/parts";
import { Polled } from "../poll";
import { reachOf } from "../reach";
import { addressOf, go } from "../route";
import type { Folder, FolderChange, FolderLog, Folders, NodeRow, Peers } from "../shapes";
import type { Panel } from "../tabs";
import { addDevice } from "../tools";
import { ago, byName, count, lasting, nameOf, rtt, size, stateName, visible } from "../words";
import { attention, type Item, type Remedy } from "./attention";

/** Most rows of each card. */
const ROWS_MAX = 8;
/** Most items that need attention: at first, and after the user has asked for all. */
const ITEMS_FIRST = 4;
const ITEMS_MAX = 200;
/** The ids of waiting files that the user has downloaded or dismissed in this browser. */
const HANDLED = "kith-handled-files";
const HANDLED_MAX = 200;

const handled = (): string[] => localStorage.getItem(HANDLED)?.split(" ") ?? [];

interface Sources {
  folders: Polled<Folders>;
  peers: Polled<Peers>;
  letters: LettersPanel;
}

const box = (name: string, title: string, tool: Node | null, ...content: Node[]): HTMLElement =>
  h("section", { class: "box", id: `dash-${name}` }, h("header", {}, h("h3", {}, title), tool), ...content);

/** A row with a title and a line of facts, and something at its right. */
const row = (title: HTMLElement, ...side: HTMLElement[]): HTMLElement =>
  h("li", {}, h("div", { class: "what" }, title, h("p", { class: "numbers peer" })), ...side);

export function dashboardPanel(app: App, { folders, peers, letters }: Sources): Panel {
  const changed = (): void => void folders.now();
  const offers = new FolderOffers(changed);
  const folderAt = (path: string): Folder | undefined => folders.value?.folders.find((folder) => folder.path === path);
  const summary = h("p", { id: "summary", class: "muted" });
  const itemList = h("ul");
  const folderList = h("ul");
  const deviceList = h("ul");
  const changeList = h("ul");
  let itemsMax = ITEMS_FIRST;
  const moreItems = button("", "small", () => {
    itemsMax = ITEMS_MAX;
    show();
  });
  const moreFolders = h("a", { href: addressOf("folders") });
  const moreDevices = h("a", { href: addressOf("peers") });
  const noFolders = h("div", { class: "start", hidden: true },
    h("strong", {}, "Sync your first folder"),
    hint("Keep a folder in sync across your devices, with a history of changed and deleted files."),
    button("Add a folder", "primary", () => addFolder(changed), { name: "first-folder" }));
  const noDevices = h("div", { class: "start", hidden: true },
    h("strong", {}, "Connect another device"),
    hint("Create an invitation, then run one command on the other device."),
    button("Invite a device", "primary", addDevice, { name: "first-device" }));
  const noChanges = hint("No changes yet.");
  const itemBox = box("attention", "Needs attention", moreItems, itemList);
  const changeBox = box("changes", "Recent changes", null, noChanges, changeList);
  const element = h("div", {}, summary, itemBox,
    h("div", { class: "columns" },
      box("folders", "Folders", moreFolders, noFolders, folderList),
      box("devices", "Devices", moreDevices, noDevices, deviceList)),
    changeBox);
  const log = new Polled<FolderLog>(`folders/log?limit=${ROWS_MAX}`, () => !element.hidden && !document.hidden, () => show());

  async function apply(remedy: Remedy): Promise<unknown> {
    switch (remedy.kind) {
      case "view":
        return go(remedy.view, remedy.query);
      case "fix": {
        const folder = folderAt(remedy.folder);
        return folder && actionOf(remedy.fix)?.(folder, changed);
      }
      case "accept":
      case "decline":
        return offers[remedy.kind](remedy.offer);
      default: {
        const { ticket, file_id: id } = remedy.file;
        if (remedy.kind === "download" && !(await receive(remedy.file.message.from, remedy.file.message.id, ticket))) return;
        localStorage.setItem(HANDLED, [...handled(), id].slice(-HANDLED_MAX).join(" "));
        return show();
      }
    }
  }

  function makeItem({ kind, title, remedies }: Item): HTMLElement {
    const buttons = remedies.map((remedy, at) =>
      button(remedy.label, at === 0 ? "small primary" : "small", () => apply(remedy), { "data-fix": remedy.kind === "fix" ? remedy.fix.action : remedy.kind }));
    const item = row(h("strong", { class: "peer" }, title), h("div", { class: "buttons" }, ...buttons));
    item.dataset["attention"] = kind;
    return item;
  }

  function makeFolder({ path }: Folder): HTMLElement {
    const onResume = (): unknown => resume(folderAt(path) as Folder, changed);
    const item = row(h("a", { class: "peer name", href: addressOf("folders", { folder: path }) }), button("Resume", "small resume", onResume), h("span", { class: "state" }), bar());
    item.dataset["summary"] = path;
    return item;
  }

  function fillFolder(item: HTMLElement, folder: Folder): void {
    const name = visible(folder.name, 80);
    const behind = (folder.members ?? []).filter(({ backlog }) => backlog).map((member) => nameOf(member));
    const facts = [count(folder.files, "file"), size(folder.bytes), behind.length > 0 && `not yet synced to ${behind.join(", ")}`, !!folder.local_changes && count(folder.local_changes, "local change")];
    setAttr(item, "data-state", folder.state);
    setText(partOf(item, ".name"), name);
    setText(partOf(item, ".numbers"), facts.filter(Boolean).join(" · "));
    partOf(item, ".resume").hidden = !folder.paused;
    fillPill(partOf(item, ".state"), stateWords(folder), folder.state);
    fillBar(partOf(item, ".bar"), progressOf(folder), name);
  }

  function makeDevice({ id }: NodeRow): HTMLElement {
    const item = row(button("", "link peer name", () => app.choose(id)), h("span", { class: "state" }));
    item.dataset["device"] = id;
    return item;
  }

  function fillDevice(item: HTMLElement, node: NodeRow): void {
    const peer = peers.value?.peers.find(({ id }) => id === node.id);
    const connection = peer ? [reachOf(peer, app.store.state.nodes), peer.rtt_us && rtt(peer.rtt_us)].filter(Boolean).join(" · ") : "";
    setAttr(item, "data-state", node.state);
    setText(partOf(item, ".name"), nameOf(node));
    setText(partOf(item, ".numbers"), node.state === "alive" ? connection : `for ${lasting(node.since_ms)}`);
    fillPill(partOf(item, ".state"), stateName(node.state), node.state);
  }

  function makeChange({ folder: name, path }: FolderChange): HTMLElement {
    // The log names folders, and names need not be unique.
    const [folder, twin] = folders.value?.folders.filter((one) => one.name === name) ?? [];
    const open = (): void => (folder && !twin ? openVersions(folder, `${folder.path}/${path}`, changed) : go("folders"));
    return row(button(visible(path, 200), "link peer", open, { title: "Show versions" }));
  }

  function show(): void {
    const { state } = app.store;
    const all = folders.value?.folders.toSorted(byName) ?? [];
    const devices = [...state.nodes.values()]
      .filter(({ id }) => id !== state.me && !app.offline.isRemoved(id))
      .sort((a, b) => Number(b.state === "alive") - Number(a.state === "alive") || a.label.localeCompare(b.label));
    const done = handled();
    const items = !folders.value || !state.whole ? [] : attention({
      state,
      folders: all,
      offers: folders.value.offers ?? [],
      conversations: letters.conversations(),
      preview: (id) => letters.previews().of(id)?.text ?? "",
      sent: [...letters.previews().files.values()].filter(({ file_id: id }) => !done.includes(id)).reverse(),
    });
    itemBox.hidden = items.length === 0;
    moreItems.hidden = items.length <= itemsMax || itemsMax === ITEMS_MAX;
    setText(moreItems, `Show all ${items.length}`);
    // A problem keeps its row, and the focus, while only its numbers change.
    const itemKey = ({ kind, title, text, remedies }: Item): string => JSON.stringify([kind, title, remedies, kind === "problem" && text.replace(/\d+/g, "")]);
    keyed(itemList, items.slice(0, itemsMax), itemKey, makeItem, (item, { text }) => setText(partOf(item, ".numbers"), text));

    noFolders.hidden = !folders.value || all.length > 0;
    moreFolders.hidden = all.length === 0;
    setText(moreFolders, all.length > ROWS_MAX ? `Show all ${all.length}` : "Manage");
    // Folders that are up to date come last, so that a long list hides none of the others.
    const shown = all.length > ROWS_MAX ? [...all].sort((a, b) => Number(a.state === "up_to_date") - Number(b.state === "up_to_date")) : all;
    keyed(folderList, shown.slice(0, ROWS_MAX), ({ path }) => path, makeFolder, fillFolder);

    noDevices.hidden = !state.whole || devices.length > 0;
    moreDevices.hidden = devices.length === 0;
    setText(moreDevices, devices.length > ROWS_MAX ? `Show all ${devices.length}` : "Manage");
    keyed(deviceList, devices.slice(0, ROWS_MAX), ({ id }) => id, makeDevice, fillDevice);

    const changes = (folders.value && log.value?.changes) || [];
    changeBox.hidden = all.length === 0;
    noChanges.hidden = changes.length > 0;
    keyed(changeList, changes, (change) => JSON.stringify(change), makeChange, (item, { action, by, folder, at_ms: at }) =>
      setText(partOf(item, ".numbers"), `${action} by ${visible(by)} in ${visible(folder, 80)} · ${ago(at)} ago`));

    const hosted = folders.value?.replicas?.length;
    const facts = [
      all.length > 0 && `${all.filter((folder) => folder.state === "up_to_date").length} of ${count(all.length, "folder")} up to date`,
      hosted && `${count(hosted, "encrypted replica")} stored here`,
      devices.length > 0 && `${devices.filter((node) => node.state === "alive").length} of ${count(devices.length, "other device")} online`,
    ];
    setText(summary, folders.value && state.whole ? facts.filter(Boolean).join(" · ") || "Welcome to kith." : "Loading…");
  }

  return {
    name: "dashboard",
    title: "Dashboard",
    element,
    update: (state, before) => {
      // The status comes every 2 seconds.
      if (!before || state.status !== before.status) for (const list of [folders, peers, log]) list.stale();
      const isSame = before && state !== before && state.status === before.status && state.nodes === before.nodes;
      if (!isSame) show();
    },
  };
}

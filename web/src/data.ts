// The answers that several views share.

import { computed } from "@preact/signals";
import { choicesOf } from "./devices/choices";
import { letterNews, me, nodes } from "./live";
import { read } from "./operations";
import { polled, Query, writes } from "./query";
import type { DeviceHealth, Folder, Letters, Member, Peer } from "./shapes";

/** How many of the last sent messages have their relays named. */
const LETTERS_MAX = 200;

export const folders = new Query(() => read("folders", {}));
export const peers = new Query(() => read("peers", {}));
export const members = new Query(() => read("members", {}));
export const health = new Query(() => read("health", {}));
export const deliveries = new Query(() => read("deliveries", {}));
export const forwards = new Query(() => read("forwards", {}));
export const grants = new Query(() => read("remote-ui/grants", {}));

const unreadIn = (all: Letters | undefined): number => all?.conversations.reduce((sum, one) => sum + one.unread, 0) ?? 0;

/** No event says that a message was read elsewhere. A hidden tab counts them in its title. */
export const letters = new Query<Letters>(
  () => read("letters", { limit: LETTERS_MAX }),
  (last) => [letterNews.value, unreadIn(last) > 0 && polled()],
  true,
);
export const unread = computed(() => unreadIn(letters.value));

/** Looks up the rows of a list that has one for each device. */
function byId<Row extends { id?: string | null }>(rows: () => readonly Row[] | undefined): (id: string) => Row | undefined {
  const index = computed(() => new Map(rows()?.map((row) => [row.id, row])));
  return (id) => index.value.get(id);
}

export const peerOf = byId<Peer>(() => peers.value?.peers);
export const memberOf = byId<Member>(() => members.value?.members);
export const reportOf = byId<DeviceHealth>(() => health.value?.devices);

/** The devices that a picker offers. */
export const devices = computed(() =>
  choicesOf({ me: me.value, nodes: nodes.value }, peers.value?.peers ?? [], members.value?.members ?? []));

export const folderAt = (path: string): Folder | undefined => folders.value?.folders.find((folder) => folder.path === path);

/** The cause of all answers about the files of a folder. */
export const filesOf = (path: string) => (): unknown => {
  const folder = folderAt(path);
  if (!folder) return null;
  // Changes to files on demand leave no trace in this device's status.
  const hasOthers = folder.on_demand || folder.freed.length + folder.excluded.length > 0;
  const rules = [folder.excluded, folder.included, folder.freed, folder.withheld, folder.gitignore, folder.ignore_litter];
  const others = folder.members.map(({ presence, backlog, replica }) => [presence, backlog, replica?.disk?.attached]);
  const own = [folder.changed_ms, folder.files, folder.conflicts, folder.history.versions, folder.paused, folder.stopped];
  return [own, rules, others, hasOthers ? polled() : writes.value];
};

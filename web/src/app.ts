// What the parts of the page need from each other.

import type { Choice } from "./devices/choices";
import type { Picture } from "./network/picture";
import type { Offline } from "./offline";
import type { DeviceHealth, Folder, Member } from "./shapes";
import type { Store } from "./store";
import type { Uploads } from "./uploads";
import type { Written } from "./written";

export interface App {
  store: Store;
  /** The network graph, once it has been loaded. */
  picture?: Picture;
  /** The id of the node whose card is open. */
  chosen: string;
  /** The devices that a picker offers. */
  devices: () => Choice[];
  /** A device's entry in the member list. */
  member: (id: string) => Member | undefined;
  /** What is known of a device's health. */
  report: (id: string) => DeviceHealth | undefined;
  folder: (path: string) => Folder | undefined;
  /** Fetches the problems and the folders at once, after an action that changes them. */
  reload: () => void;
  offline: Offline;
  /** The texts of letters sent from this page. The daemon only keeps them encrypted. */
  written: Written;
  /** What is in the search box. */
  wanted: string;
  /** Shows or hides the nodes that are offline, in picture and table. */
  fold: (shown: boolean) => void;
  /** Filters the table by the text of the search box. */
  find: (wanted: string) => void;
  /** Opens the card of a node; an empty id closes it. */
  choose: (id: string) => void;
  /** Files of this computer on their way to kith. */
  uploads: Uploads;
  showTab: (name: string) => void;
  writeTo: (id: string) => void;
}

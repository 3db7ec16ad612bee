// The icons of buttons, in a square of 16.

import type { VNode } from "preact";

const PATHS = {
  plus: "M8 3v10M3 8h10",
  minus: "M3 8h10",
  fit: "M2.5 6V2.5H6M10 2.5h3.5V6M13.5 10v3.5H10M6 13.5H2.5V10",
  arrange: "M13 6a5.5 5.5 0 0 0-10-.5M3 2.5v3h3M3 10a5.5 5.5 0 0 0 10 .5M13 13.5v-3h-3",
  table: "M2.5 3.5h11v9h-11zM2.5 6.6h11M6.5 6.6v5.9",
  theme: "M8 2.2a5.8 5.8 0 1 0 0 11.6zM8 2.2a5.8 5.8 0 0 1 0 11.6",
  help: "M5.6 6a2.4 2.4 0 1 1 3.5 2.1c-.8.4-1.1.8-1.1 1.6M8 12.4v.1",
  leave: "M6.5 2.5h-4v11h4M10.5 5l3 3-3 3M13.5 8H6.5",
  settings: "M2.5 4.5h6M12 4.5h1.5M2.5 11.5H4M7.5 11.5h6M10.2 2.8v3.4M5.8 9.8v3.4",
  dashboard: "M2.5 2.5h4.2v11H2.5zM9.3 2.5h4.2v4.2H9.3zM9.3 9.3h4.2v4.2H9.3z",
  folders: "M2 3.5h4L7.5 5.5H14v7H2z",
  peers: "M3 3.5h10v6.5H3zM1.5 12.5h13",
  letters: "M2 3h12v8H7l-3 2.5V11H2z",
  files: "M3.5 2h5.5l3.5 3.5V14h-9zM9 2v3.5h3.5",
  network: "M8 3l5.5 10h-11zM8 3v6.5L2.5 13M8 9.5l5.5 3.5",
  more: "M3 8h.5M7.75 8h.5M12.5 8h.5",
  shout: "M2.5 6.5v3h3l5 3.5V3l-5 3.5zM13.5 6.5v3",
  copy: "M5.5 5.5h8v8h-8zM10.5 2.5h-8v8",
  close: "M4 4l8 8M12 4l-8 8",
};

export type IconName = keyof typeof PATHS;

export const Icon = ({ name }: { name: IconName }): VNode =>
  <svg class="icon" viewBox="0 0 16 16" aria-hidden="true"><path d={PATHS[name]} /></svg>;

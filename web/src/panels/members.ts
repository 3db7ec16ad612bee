// The panel of the member list. Its content is loaded when it is first shown.

import type { App } from "../app";
import { h } from "../dom";
import type { MembersView } from "../members/view";
import { Polled } from "../poll";
import type { Members } from "../shapes";
import type { Panel } from "../tabs";
import { failed } from "../toast";

export function membersPanel(app: App, shown: () => boolean): Panel {
  const element = h("div");
  let view: MembersView | null = null;
  const show = (): void => {
    if (members.value) view?.show(members.value, app.wanted);
  };
  const members: Polled<Members> = new Polled("members", shown, show);
  const load = async (): Promise<void> => {
    const { MembersView } = await import("../members/view");
    view ??= new MembersView(() => void members.now());
    element.append(view.element);
    show();
  };
  return {
    name: "members",
    title: "Members",
    element,
    update: (state, before) => {
      if (!before && !view) load().catch(failed);
      // The status comes every 2 seconds.
      if (!before || state.status !== before.status || state.nodes !== before.nodes) members.stale();
      // If the state is the same, the search has changed.
      if (state === before) show();
    },
  };
}

// The frame of the page, and its keyboard shortcuts.

import type { VNode } from "preact";
import { useLayoutEffect } from "preact/hooks";
import { choose, chosen } from "../devices/selection";
import { FileChooser } from "../files/uploads";
import { Notices } from "../messages/notices";
import { go } from "../route";
import { Dialogs } from "../ui/dialog";
import { useKeys } from "../ui/keys";
import { lazy } from "../ui/lazy";
import { Toasts } from "../ui/toast";
import { Gate, shutBecause } from "./gate";
import { focusSearch, Header, showHelp } from "./header";
import { RestartBanner } from "./restart";
import { Sections, showTab, Tabs } from "./tabs";
import { switchTheme } from "./theme";
import { tab, TABS, view } from "./views";

const Card = lazy(async () => (await import("../devices/card")).Card);

const KEYS = {
  "/": focusSearch,
  "?": showHelp,
  Escape: () => choose(""),
  t: switchTheme,
  s: () => go("settings"),
  9: () => go("relays"),
  0: () => go("log"),
  ...Object.fromEntries(TABS.map((one, at) => [at + 1, () => showTab(one)])),
};

/** Following the link would replace the address of the view. */
function skip(event: Event): void {
  event.preventDefault();
  document.getElementById("panels")?.focus();
}

function Panel(): VNode {
  const { name, title, Content } = view.value;
  useLayoutEffect(() => {
    scrollTo(0, 0);
    return () => void (chosen.value = "");
  }, [name]);
  return (
    <div key={name} id={`panel-${name}`} class="panel" role="tabpanel" aria-labelledby={`tab-${tab.value.name}`}>
      <h2 class="title">{title}</h2>
      <Content />
    </div>
  );
}

function DeviceDetails(): VNode {
  const id = chosen.value;
  return (
    <aside id="card" hidden={!id} tabIndex={-1} aria-label="Device details" data-card-for={id}>
      {id && <Card key={id} id={id} />}
    </aside>
  );
}

function Frame(): VNode {
  useKeys(KEYS);
  return (
    <>
      <a class="skip" id="skip" href="#panels" onClick={skip}>Skip to content</a>
      <Header />
      <RestartBanner />
      <div id="frame">
        <Tabs />
        <main id="panels" tabIndex={-1}>
          <Sections />
          <Panel />
          <DeviceDetails />
          <FileChooser />
        </main>
      </div>
      <Toasts />
      <Dialogs />
      <Notices />
    </>
  );
}

export const Page = (): VNode => (shutBecause.value ? <Gate reason={shutBecause.value} /> : <Frame />);

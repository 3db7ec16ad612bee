// The header: this device, the health of the network, the state of the stream, and the tools.

import { signal } from "@preact/signals";
import { Fragment, type VNode } from "preact";
import { useLayoutEffect } from "preact/hooks";
import { folders, unread } from "../data";
import { DeviceSearch } from "../devices/search";
import { networkVerdict } from "../health/verdict";
import { isRemote, me, nodes, state, status, stream } from "../live";
import { change } from "../query";
import { open, Sheet } from "../ui/dialog";
import { Field, FormDialog, textIn } from "../ui/form";
import { withModule } from "../ui/lazy";
import { Button, Muted, Tool } from "../ui/parts";
import { copy, said } from "../ui/toast";
import { count, short, span, visible } from "../words";
import { signOut } from "./gate";
import { switchTheme } from "./theme";

const STREAM = { connecting: "connecting", live: "live", lost: "disconnected, retrying" };

const SHORTCUTS = [
  ["1 … 7", "Switch view, in menu order"],
  ["9, 0", "Relays, log"],
  ["s", "Settings"],
  ["/", "Find a device by name, ID or address"],
  ["Esc", "Close"],
  ["t", "Dark or light theme"],
  ["?", "This help"],
  ["↑ ↓", "Files of a folder: move; with Shift, select"],
  ["Ctrl+A", "Files of a folder: select all"],
  ["Enter", "On a file's check box: go to the actions"],
  ["← ↑ → ↓", "Network: move between devices"],
  ["Home", "Network: go to this device"],
  ["Enter", "Network: show device details"],
  ["+ − f", "Network: zoom in, out, to fit"],
  ["r", "Network: reset layout"],
  ["x", "Network: show as a table"],
];

/** On a narrow screen, the tools are hidden behind one button. */
const areToolsShown = signal(false);

export function focusSearch(): void {
  areToolsShown.value = true;
  // The field can take the focus only once it is drawn.
  queueMicrotask(() => document.getElementById("search")?.focus());
}

export const showHelp = (): void => open(
  <Sheet title="Keyboard shortcuts">
    <dl class="keys">
      {SHORTCUTS.map(([key, words]) => <Fragment key={words}><dt><kbd>{key}</kbd></dt><dd>{words}</dd></Fragment>)}
    </dl>
    <Muted>
      In the network graph, drag to move a device or pan, and scroll to zoom. Arrows point away from the device that opened the connection.
    </Muted>
  </Sheet>,
);

async function shout(data: FormData): Promise<void> {
  const { links, confirmed } = await change("shout", { text: textIn(data, "text") });
  said(`Broadcast over ${count(links, "connection")}${confirmed ? "" : ", but no device has confirmed it"}`);
}

const askForShout = (): void => open(
  <FormDialog title="Broadcast" name="shout" words="Sends a short text to the log of every online device." action="Send" send={shout}>
    <Field name="text" label="Text" required max={4000} />
  </FormDialog>,
);

export const addDevice = (): void => withModule(import("../members/invite"), (part) => part.addDevice());

function Facts(): VNode {
  const own = status.value;
  const label = visible(own?.label ?? nodes.value.get(me.value)?.label ?? "");
  const title = `${unread.value ? `(${unread.value}) ` : ""}${label && `${label}${isRemote() ? " (remote)" : ""} · `}kith`;
  useLayoutEffect(() => void (document.title = title), [title]);
  const { words, tone } = networkVerdict({ status: own, stream: stream.value }, folders.value?.folders);
  return (
    <>
      {isRemote() && <p id="remote" class="peer">You are controlling {label || short(me.value)} remotely</p>}
      <h1 class="brand"><img src="/kith.svg" alt="" width={22} height={22} /><span>kith</span></h1>
      <span class="who">
        <strong id="self-label" class="peer">{label || "unnamed"}</strong>
        <Button class="id wide-only" title="Copy device ID" onClick={() => copy(me.value, "Device ID")}>{short(me.value)}</Button>
      </span>
      {own && <a id="health" class="pill" href="#/" data-kind={tone}>{words}</a>}
      {own && (
        <span class="facts">
          <span id="nodes-alive">{count(own.nodes_alive - 1, "other device")} online</span>
          <span id="uptime" class="wide-only" title={`kith ${visible(own.version)}`}>up {span(own.uptime_s)}</span>
        </span>
      )}
      <span id="stream" class="stream" data-stream={stream.value} title={stream.value === "lost" ? state.value.trouble : ""}>
        {STREAM[stream.value]}
      </span>
    </>
  );
}

export function Header(): VNode {
  return (
    <header id="status" aria-label="This device">
      <Facts />
      <Tool id="show-controls" label="Search and tools" icon="more" aria-expanded={areToolsShown.value}
        onClick={() => (areToolsShown.value = !areToolsShown.value)} />
      <span class="controls">
        <DeviceSearch />
        <Button id="connect" onClick={addDevice}>Add device</Button>
        <Tool id="shout" label="Broadcast" icon="shout" onClick={askForShout} />
        <Tool id="theme" label="Switch theme (t)" icon="theme" onClick={switchTheme} />
        <Tool id="help" label="Keyboard shortcuts (?)" icon="help" onClick={showHelp} />
        <Tool id="leave" label="Sign out" icon="leave" onClick={signOut} />
      </span>
    </header>
  );
}

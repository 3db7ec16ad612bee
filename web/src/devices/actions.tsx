// The actions on a device's card: everyday ones are buttons, and the others are in its menu.

import type { VNode } from "preact";
import { memberOf, members, peerOf } from "../data";
import { chooseFiles } from "../files/uploads";
import { withFolders } from "../folders/fixes";
import { isRemote, me } from "../live";
import { ACTIONS } from "../members/actions";
import { actionsOn, isBlocked, standingOf } from "../members/standing";
import { call } from "../operations";
import { change } from "../query";
import { go } from "../route";
import { confirmed } from "../ui/dialog";
import { Menu, MenuItem } from "../ui/menu";
import { Button } from "../ui/parts";
import { attempt } from "../ui/toast";
import { capitalized, rtt } from "../words";
import { openWebUi, switchGrant } from "./access";
import { askForForward, askForOffer } from "./ports";

export interface Device {
  id: string;
  /** As it may be shown. */
  name: string;
}

const ping = ({ id, name }: Device): unknown => attempt(call("ping", { who: id }), ({ rtt_us: us }) => `${name} replied in ${rtt(us)}`);
const pin = ({ id, name }: Device): unknown => attempt(change("pin", { who: id }), () => `${name} is pinned: this key is trusted`);
const unpin = ({ id, name }: Device): unknown => attempt(change("unpin", { who: id }), () => `${name} is no longer pinned`);

/** Takes a ban or a disconnection back. */
export const readmit = ({ id, name }: Device): unknown => attempt(change("unban", { who: id }), () => `${name} may connect again`);

async function disconnect({ id, name }: Device): Promise<void> {
  const words = `This device will not reconnect to ${name} until you choose Connect on its card. Other devices are not affected.`;
  if (await confirmed(`Disconnect ${name}?`, words, "Disconnect")) await attempt(change("disconnect", { who: id }), () => `${name} is disconnected`);
}

async function ban({ id, name }: Device): Promise<void> {
  const words = `A ban is local: this device refuses its connections until you unban it. ${name} can still reach other devices, `
    + "and synced folders through them. To exclude it everywhere, remove it from the member list.";
  if (await confirmed(`Ban ${name}?`, words, "Ban")) await attempt(change("ban", { who: id }), () => `${name} is banned`);
}

export const DeviceButtons = ({ device }: { device: Device }): VNode => (
  <div class="buttons">
    <Button class="small primary" data-action="letter" onClick={() => go("letters", { with: device.id })}>Send message</Button>
    <Button class="small" data-action="send" onClick={() => chooseFiles(device.id)}>Send a file…</Button>
    <Button class="small" data-action="share" onClick={() => withFolders(({ shareWithDevice }) => shareWithDevice(device))}>Share a folder…</Button>
    {!isRemote() && <Button class="small" data-action="open" onClick={() => openWebUi(device)}>Open its web UI…</Button>}
  </div>
);

function memberItems(id: string): VNode[] {
  const member = memberOf(id);
  if (!members.value) return [];
  if (!member) {
    return [id === me.value
      ? <MenuItem key="own" data-action="rename" onClick={() => go("settings", { search: "label" })}>Rename in Settings</MenuItem>
      : <MenuItem key="none" class="divided" disabled>Rename, replace or remove…<small>It is in no member list</small></MenuItem>];
  }
  const standing = standingOf(members.value);
  return actionsOn(member, standing).map((name, at) => {
    const isLastAdmin = isBlocked(name, id, standing);
    return (
      <MenuItem key={name} data-action={name} class={`${at === 0 ? "divided" : ""} ${name === "remove" ? "hurts" : ""}`} disabled={isLastAdmin}
        onClick={() => ACTIONS[name](member, standing)}>
        {capitalized(name)}…{isLastAdmin && <small>Promote another admin first</small>}
      </MenuItem>
    );
  });
}

/** `isOther`: whether it is neither this device nor a removed one. */
export function DeviceMenu({ device, isOther }: { device: Device; isOther: boolean }): VNode | null {
  const peer = peerOf(device.id);
  const item = (name: string, label: string, action: (device: Device) => unknown, style = ""): VNode =>
    <MenuItem key={name} data-action={name} class={style} onClick={() => action(device)}>{label}</MenuItem>;
  const manage = memberItems(device.id);
  return !isOther && manage.length === 0 ? null : (
    <Menu label="More actions">
      {isOther && [
        item("port", "Forward a port…", askForForward),
        item("offer", "Offer a port…", askForOffer),
        !isRemote() && item("grant", "Access to this web UI…", switchGrant),
        item("ping", "Ping", ping, "divided"),
        peer?.pinned ? item("unpin", "Unpin", unpin) : item("pin", "Pin", pin),
        peer?.link === "up" && item("disconnect", "Disconnect…", disconnect, "hurts"),
        peer?.banned ? item("unban", "Unban", readmit) : item("ban", "Ban locally…", ban, "hurts"),
      ]}
      {manage}
    </Menu>
  );
}

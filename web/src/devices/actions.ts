// Every action for a device, in the groups of its card.

import { ban, disconnect, pin, ping, unban, unpin } from "../actions";
import type { App } from "../app";
import { button, h, muted } from "../dom";
import { shareWithDevice } from "../folders/load";
import { actionsOn, isBlocked, type MemberAction, type Standing } from "../members/standing";
import type { Ports } from "../panels/ports";
import { go } from "../route";
import type { Member } from "../shapes";
import { failed } from "../toast";
import { capitalized } from "../words";
import { isRemote, openWebUi, switchGrant } from "./web-ui";

/** Everything that decides which actions a device has. */
export interface Device {
  id: string;
  name: string;
  isSelf: boolean;
  isConnected: boolean;
  isPinned: boolean;
  isBanned: boolean;
  /** Null if it is in no member list. */
  listed: { role: Member["role"]; standing: Standing } | null;
}

const action = (name: string, label: string, run: () => unknown, style = ""): HTMLButtonElement =>
  button(label, `small ${style}`, run, { "data-action": name });

const group = (title: string, ...buttons: (HTMLElement | false)[]): HTMLElement =>
  h("div", { class: "buttons" }, title && h("h3", {}, title), ...buttons);

function memberGroup(app: App, { id, listed, isSelf }: Device, changed: () => void): HTMLElement {
  if (!listed) {
    return group("Manage", isSelf
      ? action("rename", "Rename in Settings", () => go("settings", { search: "label" }))
      : muted("Only devices in a member list can be renamed, replaced and removed."));
  }
  const { role, standing } = listed;
  const run = async (name: MemberAction): Promise<void> => {
    const { ACTIONS } = await import("../members/view");
    const member = app.member(id);
    if (member) ACTIONS[name](member, standing, changed);
  };
  const buttons = actionsOn({ role }, standing).map((name) => {
    const element = action(name, `${capitalized(name)}…`, () => run(name).catch(failed), name === "remove" ? "hurts" : "");
    element.disabled = isBlocked(name, id, standing);
    return element;
  });
  return group("Manage", ...buttons, buttons.some(({ disabled }) => disabled) && muted("The only admin cannot be demoted or removed. Promote another device first."));
}

export function actionGroups(app: App, ports: Ports, device: Device, changed: () => void): HTMLElement[] {
  const { id, name } = device;
  const manage = memberGroup(app, device, changed);
  if (device.isSelf || device.listed?.role === "removed") return [manage];
  const showPorts = (): void => app.showTab("peers");
  const steer = (work: typeof pin) => () => work(id, name).then(changed);
  return [
    group("",
      action("letter", "Send message", () => app.writeTo(id), "primary"),
      action("send", "Send a file…", () => app.uploads.choose(id, name)),
      action("share", "Share a folder…", () => shareWithDevice(id, name)),
      !isRemote() && action("open", "Open its web UI…", () => openWebUi(id, name))),
    manage,
    group("Connection",
      action("port", "Forward a port…", () => ports.open(id, name, showPorts)),
      action("offer", "Offer a port…", () => ports.offers.add(id, name, showPorts)),
      action("ping", "Ping", () => ping(id, name)),
      !isRemote() && action("grant", "Access to this web UI…", () => switchGrant(id, name)),
      device.isPinned ? action("unpin", "Unpin", steer(unpin)) : action("pin", "Pin", steer(pin)),
      device.isConnected && action("disconnect", "Disconnect…", steer(disconnect), "hurts"),
      device.isBanned ? action("unban", "Unban", steer(unban)) : action("ban", "Ban locally…", steer(ban), "hurts")),
  ];
}

// Form fields that choose devices. Their name is `to`, and their values are device IDs.

import type { App } from "../app";
import type { Field } from "../dialog";
import { h, muted } from "../dom";

const NO_DEVICES = "No other devices yet";

/** The options of a picker. `none` describes the empty choice. */
export function deviceOptions(app: App, none?: string): [string, string][] {
  const options = app.devices().map(({ id, text }): [string, string] => [id, text]);
  return [["", none ?? (options.length ? "Choose a device" : NO_DEVICES)], ...options];
}

export const recipientField = (app: App): Field => ({ name: "to", label: "To", required: true, choices: deviceOptions(app) });

export const optionalRecipientField = (app: App): Field =>
  ({ name: "to", label: "Send to", choices: deviceOptions(app, "Nobody: only create a ticket") });

/** A check box for each device. */
export function deviceBoxes(app: App, legend: string): HTMLElement {
  const labels = app.devices().map(({ id, text }) =>
    h("label", { class: "check peer" }, h("input", { type: "checkbox", name: "to", value: id }), text));
  const list = h("div", { class: "picker" }, ...labels, labels.length === 0 && muted(NO_DEVICES));
  return h("fieldset", {}, h("legend", {}, legend), list);
}

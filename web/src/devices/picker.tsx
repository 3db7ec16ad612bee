// Fields that choose devices. Their name is `to`, and their values are device IDs.

import type { VNode } from "preact";
import { devices } from "../data";
import { Boxes, type Choices, Select, textIn } from "../ui/form";

const NO_DEVICES = "No other devices yet";
const EVERY_DEVICE = "*";

interface Props {
  label?: string;
  /** The devices that it leaves out. */
  except?: readonly { id: string }[];
}

export const deviceChoices = (except: Props["except"] = []): Choices =>
  devices.value.filter(({ id }) => !except.some((one) => one.id === id)).map(({ id, text }) => [id, text]);

/** `orEvery` adds all devices. Nothing is preselected, so that no file leaks by accident. */
export function RecipientField({ label = "To", except, orEvery }: Props & { orEvery?: boolean }): VNode {
  const choices = deviceChoices(except);
  const every: Choices = orEvery ? [[EVERY_DEVICE, "Every device (creates a ticket)"]] : [];
  return <Select name="to" label={label} required choices={[["", choices.length ? "Choose a device" : NO_DEVICES], ...choices, ...every]} />;
}

/** The device that was chosen; empty for every device. */
export const recipientIn = (data: FormData): string => (data.get("to") === EVERY_DEVICE ? "" : textIn(data, "to"));

export const DeviceBoxes = ({ label = "Devices", except }: Props): VNode =>
  <Boxes name="to" label={label} choices={deviceChoices(except)} none={NO_DEVICES} />;

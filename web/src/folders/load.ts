// Loads the dialogs for history, sharing, previews and choices on demand.

import { failed } from "../toast";

function onDemand<Args extends unknown[]>(pick: (dialogs: typeof import("./dialogs")) => (...args: Args) => unknown): (...args: Args) => void {
  return (...args) => void import("./dialogs").then((dialogs) => pick(dialogs)(...args)).catch(failed);
}

export const openHistory = onDemand((dialogs) => dialogs.openHistory);
export const openLog = onDemand((dialogs) => dialogs.openLog);
export const openVersions = onDemand((dialogs) => dialogs.openVersions);
export const openSharing = onDemand((dialogs) => dialogs.openSharing);
export const sendTicket = onDemand((dialogs) => dialogs.sendTicket);
export const shareWithDevice = onDemand((dialogs) => dialogs.shareWithDevice);
export const addTree = onDemand((dialogs) => dialogs.addTree);
export const exclude = onDemand((dialogs) => dialogs.exclude);
export const explainPath = onDemand((dialogs) => dialogs.explainPath);
export const freePath = onDemand((dialogs) => dialogs.freePath);
export const openPreview = onDemand((dialogs) => dialogs.openPreview);

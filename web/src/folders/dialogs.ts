// The dialogs that `load` fetches, as one file.

export { openHistory, openLog, openVersions } from "./history";
export { openSharing, sendTicket, shareWithDevice } from "./sharing";
export { addTree, freePath } from "./choosing";
export { openPreview } from "./preview";

// The dialogs that `load` fetches, as one file.

export { openHistory, openLog, openVersions } from "./history";
export { openSharing, sendTicket, shareWithDevice } from "./sharing";
export { addTree } from "./choosing";
export { exclude, explainPath, freePath } from "./paths";
export { openPreview } from "./preview";

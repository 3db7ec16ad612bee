// The dialogs of folders that other views open, as one file.

export { backUp } from "../replicas/back-up";
export { applyFix, resume } from "./actions";
export { addFolder, joinFolder } from "./adding";
export { openVersions } from "./history";
export { accept, decline } from "./offers";
export { ShareFolders, shareWithDevice } from "./sharing";

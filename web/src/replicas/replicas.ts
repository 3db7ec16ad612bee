// The views that `load` fetches, as one file.

export { addReplica, openReplica, settleRemoved } from "./actions";
export { acceptReplica, fillHosted } from "./hosted";

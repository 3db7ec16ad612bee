// Loads the views of encrypted replicas on demand.

import { failed } from "../toast";

export const withReplicas = (use: (views: typeof import("./replicas")) => unknown): void => void import("./replicas").then(use).catch(failed);

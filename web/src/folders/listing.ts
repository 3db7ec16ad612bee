// The rows of the file browser.

import type { FolderEntry as Entry, PathVersion } from "../shapes";

/** The files whose newest version was deleted, with the time of the deletion. `versions` is by path, newest first. */
export function deletedFiles(versions: readonly PathVersion[], root: string, dir: string, search: string): Entry[] {
  const wanted = search.toLowerCase();
  return versions
    .filter(({ path, deleted, kind }, at) => deleted && kind !== "directory" && path !== versions[at - 1]?.path)
    .map(({ path, kind, bytes, replaced_ms }): Entry => ({
      name: path.slice(dir ? dir.length + 1 : 0),
      path: `${root}/${path}`,
      kind: kind === "link" ? "symlink" : "file",
      bytes,
      modified_ms: replaced_ms ?? 0,
      conflict: false,
    }))
    .filter(({ name }) => name.toLowerCase().includes(wanted));
}

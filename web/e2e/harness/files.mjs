// Files and folders for tests.

import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

export function write(root, files) {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
}

/** A folder of `owner` that alice has joined with these flags. */
export async function joined(five, owner, name, files, ...flags) {
  const [mine, theirs] = [join(five.home, name), join(five.home, owner.name, name)];
  write(theirs, files);
  await five.alice.ask("folder", "join", (await owner.ask("folder", "add", theirs)).trim(), mine, ...flags);
  const settle = async () => {
    await five.alice.ask("folder", "wait", mine, "--allow-only-here");
    await owner.ask("folder", "wait", theirs, "--allow-only-here");
  };
  /** Changes these files on both devices at once. */
  const clash = async (paths, mark = "") => {
    await owner.ask("folder", "pause", theirs);
    for (const [root, text] of [[mine, "mine"], [theirs, "theirs"]]) write(root, Object.fromEntries(paths.map((path) => [path, `${text}${mark}\n`])));
    await five.alice.ask("folder", "rescan", mine);
    await owner.ask("folder", "resume", theirs);
    await settle();
  };
  await settle();
  return { mine, theirs, settle, clash };
}

export const address = (view, query = {}) => `#/${view}?${new URLSearchParams(query)}`;

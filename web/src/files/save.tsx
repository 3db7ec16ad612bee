// A file of kith's device becomes a download of the browser, and a directory one archive.

import { call } from "../operations";
import { Browse } from "../ui/browse";
import { open } from "../ui/dialog";
import { attempt } from "../ui/toast";

export function startDownload(href: string): void {
  Object.assign(document.createElement("a"), { href, download: "" }).click();
}

/** `only` limits the archive to these paths in the directory. */
export async function saveArchive(path: string, only: string[] = []): Promise<void> {
  const link = await attempt(call("save", { path, archive: true, only }));
  if (link?.url) startDownload(link.url);
}

/** Of a directory, the user chooses a file or all. */
export async function save(path: string, name: string): Promise<void> {
  const link = await attempt(call("save", { path }));
  if (!link) return;
  if (link.url) return startDownload(link.url);
  open(<Browse title={`Download ${name}`} from={path} action="Download this folder (.zip)" onFile={(file) => save(file, name)} onDirectory={saveArchive} />);
}

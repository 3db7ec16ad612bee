// The history of a folder: the versions of a file, and the change log.

import type { VNode } from "preact";
import { filesOf } from "../data";
import { read } from "../operations";
import { useQuery, useRead } from "../query";
import type { Comparison, Folder, PathVersion } from "../shapes";
import { open, Sheet } from "../ui/dialog";
import { Loaded } from "../ui/failure";
import { Button, Muted } from "../ui/parts";
import { dotted, size, time, visible } from "../words";
import { Difference } from "./difference";
import { openPreview } from "./preview";
import { openRestore, PATH_MAX, Row } from "./restoring";
import { folderName, pathBelow, unaskedLine, versionLine } from "./words";

const LOG_LIMIT = 200;

/** Shows what has changed since an old version. The current one may be on another device. */
function Changes({ root, path, version }: { root: string; path: string; version: PathVersion }): VNode {
  async function compare(): Promise<Comparison> {
    const to = (await read("folders/listing", { folder: path })).entries.find(({ relative }) => relative === version.path)?.content;
    return to ? read("folders/comparison", { path, from: version.content ?? "", to }) : { not_text: "the current file is not synced" };
  }
  return (
    <Sheet title={`Compare ${visible(version.path, PATH_MAX)}`} style="wide">
      <div class="result">
        <Loaded query={useQuery(path, compare, filesOf(root))}>{(found) => <Difference from={versionLine(version)} to="Current version" found={found} />}</Loaded>
      </div>
    </Sheet>
  );
}

function Version({ root, version }: { root: string; version: PathVersion }): VNode {
  const { id, content, media_type: media, deleted } = version;
  const path = `${root}/${version.path}`;
  const name = `version ${version.number} of ${visible(version.path, PATH_MAX)}`;
  const isOld = version.number > 0;
  const view = (): void => openPreview(root, version.path, () => [{ ...version, name: version.path, about: () => versionLine(version), path }]);
  return (
    <Row path="" about={versionLine(version)}>
      {content && <Button class="small view" onClick={view}>View</Button>}
      {isOld && content && !media && !deleted && (
        <Button class="small compare" onClick={() => open(<Changes root={root} path={path} version={version} />)}>Compare</Button>
      )}
      {isOld && <Button class="small restore" onClick={() => openRestore({ root, paths: [path], name, id })}>Restore…</Button>}
    </Row>
  );
}

const Versions = ({ root, file }: { root: string; file: string }): VNode => (
  <Sheet title={`Versions of ${pathBelow(root, file)}`} style="wide">
    <Loaded query={useRead("folders/versions", { path: file }, filesOf(root))}>
      {({ versions, more, unasked }) => (
        <div class="result">
          {versions.length === 0 && <Muted>No versions.</Muted>}
          {more && <Muted>There are more versions; the timeline reaches them.</Muted>}
          {unasked.length > 0 && <Muted>{unaskedLine(unasked)}</Muted>}
          <ul class="history">{versions.map((version) => <Version key={version.id} root={root} version={version} />)}</ul>
        </div>
      )}
    </Loaded>
  </Sheet>
);

/** Opens the versions of one file, given by its absolute path. */
export const openVersions = ({ path: root }: Folder, file: string): void => open(<Versions root={root} file={file} />);

const Log = ({ folder }: { folder: Folder }): VNode => (
  <Sheet title={`Changes in ${folderName(folder)}`} style="wide">
    <div class="result">
      <Loaded query={useRead("folders/log", { folder: folder.path, limit: LOG_LIMIT }, filesOf(folder.path))}>
        {({ changes }) => (changes.length === 0 ? <Muted>No changes yet.</Muted> : (
          <ul class="history">
            {changes.map(({ path, at_ms: at, action, by, bytes }) => (
              <Row key={`${at} ${action} ${path}`} path={path} about={dotted(time(at), `${action} by ${visible(by)}`, action !== "deleted" && size(bytes))}>
                <Button class="small versions" onClick={() => openVersions(folder, `${folder.path}/${path}`)}>Versions…</Button>
              </Row>
            ))}
          </ul>
        ))}
      </Loaded>
    </div>
  </Sheet>
);

/** Opens the list of who changed what. */
export const openLog = (folder: Folder): void => open(<Log folder={folder} />);

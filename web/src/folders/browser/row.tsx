// An entry of the file browser, as a row or as a tile.

import type { VNode } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { addressOf } from "../../route";
import { Icon } from "../../ui/icons";
import { Button } from "../../ui/parts";
import { count, dotted, size, time, visible } from "../../words";
import { openConflict } from "../conflict";
import { readable } from "../content";
import { openVersions } from "../history";
import { explain, free, keep } from "../paths";
import { placeWords } from "../words";
import { canDownload, canFree, canKeep, downloadAll, restorePaths, type Scope } from "./bulk";
import { type Entry, pathOf } from "./listing";
import { showThumbnail } from "./thumbnails";

const OLDER = "older than asked for";

interface Props extends Scope {
  entry: Entry;
}

export function factsOf(entry: Entry, isBrief = false): string {
  const { kind, bytes, files, modified_ms: modified } = entry;
  const extent = kind === "directory" ? files > 0 && dotted(size(bytes), count(files, "file")) : kind === "symlink" ? "symlink" : size(bytes);
  if (entry.era === "deleted") return dotted(extent, `deleted ${time(modified)}`);
  return dotted(extent, kind !== "directory" && !isBrief && time(modified), entry.era === "now" ? placeWords(entry) : entry.approximate && OLDER);
}

function Thumbnail({ place, entry }: Props): VNode {
  const box = useRef<HTMLSpanElement>(null);
  const { bytes, modified_ms, media_type: type } = entry;
  const photo = { ...readable(pathOf(place, entry.relative), entry), bytes, modified_ms, type: type ?? "" };
  useLayoutEffect(() => showThumbnail(box.current as HTMLElement, photo), [JSON.stringify(photo)]);
  return <span ref={box} />;
}

function Actions(props: Props): VNode {
  const { place, folder, entry } = props;
  const path = pathOf(place, entry.relative);
  const name = visible(entry.relative, 200);
  return (
    <span class="buttons">
      {canKeep(entry) && <Button class="small keep" onClick={() => keep([path], name)}>Keep here</Button>}
      {canFree(entry, folder) && <Button class="small free" onClick={() => free([path], name)}>Free…</Button>}
      {entry.era === "now"
        ? <Button class="small explain" onClick={() => explain(path, name)}>Status</Button>
        : <Button class="small restore" onClick={() => restorePaths(place, [path], name)}>Restore…</Button>}
      {entry.kind !== "directory" && <Button class="small versions" onClick={() => openVersions(folder, path)}>Versions</Button>}
      {canDownload(entry) && <Button class="small save" onClick={() => downloadAll(props, [entry])}>Download</Button>}
    </span>
  );
}

interface RowProps extends Props {
  /** Its place in the list, and the length of that. */
  index: number;
  length: number;
  isSelected: boolean;
  onSelect: (isSelected: boolean, isRange: boolean) => void;
  onOpen: () => void;
}

export function Row({ index, length, isSelected, onSelect, onOpen, ...props }: RowProps): VNode {
  const { place, entry } = props;
  const { relative, kind, era } = entry;
  const label = visible(place.dir && !place.search ? relative.slice(place.dir.length + 1) : relative, 300);
  const icon = <Icon name={kind === "directory" ? "folders" : "files"} />;
  const hasPicture = entry.bytes > 0 && entry.media_type?.startsWith("image/");
  const content = <>{place.grid && <span class="picture">{icon}{hasPicture && <Thumbnail {...props} />}</span>}<span class="label">{label}</span></>;
  const inside = addressOf("folders", { ...place, dir: relative, search: "", deleted: era === "deleted" ? "1" : "" });
  return (
    <li data-entry={visible(relative, 4096)} data-kind={kind} data-era={era} data-here={entry.era === "now" ? entry.here : undefined}
      aria-posinset={index + 1} aria-setsize={length}>
      <input type="checkbox" aria-label={`Select ${label}`} checked={isSelected} onClick={(event) => onSelect(!isSelected, event.shiftKey)} />
      {!place.grid && icon}
      <span class="what">
        {kind === "directory"
          ? <a class="peer name" href={inside} title={label}>{content}</a>
          : <Button class="link peer name" title={label} disabled={kind !== "file"} onClick={onOpen}>{content}</Button>}
        {entry.era === "now" && entry.conflict && (
          <Button class="pill resolve" data-kind="conflict" onClick={() => openConflict(place.folder, pathOf(place, relative))}>Resolve conflict…</Button>
        )}
      </span>
      <span class="numbers">{factsOf(entry, place.grid !== "")}</span>
      {!place.grid && <Actions {...props} />}
    </li>
  );
}

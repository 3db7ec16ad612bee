// The file browser of a folder: the path, the tools, and the list that the address asks for.

import type { VNode } from "preact";
import { folders } from "../../data";
import { addressOf, go, parameter, replace } from "../../route";
import type { Folder } from "../../shapes";
import { Failure, Loaded, refusal } from "../../ui/failure";
import { type Choices, Options } from "../../ui/form";
import { Button, SearchField } from "../../ui/parts";
import { visible } from "../../words";
import { restorePaths, type Scope } from "./bulk";
import { List } from "./list";
import { PARTS, pathOf, type Place } from "./listing";
import { Timeline } from "./timeline";

const SORTS: Choices = [["", "By name"], ["newest", "Newest first"], ["largest", "Largest first"]];

const placeNow = (): Place => Object.fromEntries(PARTS.map((name) => [name, parameter(name)])) as Place;
const goTo = (change: Partial<Place>): void => go("folders", { ...placeNow(), ...change });
/** Typing and sliding add no entries to the browser's history. */
const adjust = (change: Partial<Place>): void => replace("folders", { ...placeNow(), ...change });
const search = (text: string): void => adjust({ search: text });

function Crumbs({ place, name }: { place: Place; name: string }): VNode {
  const names = place.dir.split("/").filter(Boolean);
  return (
    <nav class="crumbs" aria-label="Path">
      <a href={addressOf("folders")}>All folders</a>
      {[name, ...names].map((label, depth) => (
        <a key={depth} class="peer" href={addressOf("folders", { ...place, dir: names.slice(0, depth).join("/"), search: "" })}
          aria-current={depth === names.length ? "page" : undefined}>{visible(label, 80)}</a>
      ))}
    </nav>
  );
}

function Tools({ place, folder }: Scope): VNode {
  const { sort, grid, deleted, at } = place;
  const restore = (): void => restorePaths(place, [pathOf(place, place.dir)], visible(place.dir || folder.name, 200));
  return (
    <div class="filters">
      <SearchField name="folder-search" label="Search the whole folder" value={place.search} onSearch={search} />
      <select name="folder-sort" aria-label="Order" value={sort} onChange={(event) => goTo({ sort: event.currentTarget.value })}><Options all={SORTS} /></select>
      <Button name="grid" aria-pressed={!!grid} onClick={() => goTo({ grid: grid ? "" : "1" })}>Grid</Button>
      <Button name="deleted" aria-pressed={!!deleted} onClick={() => goTo({ deleted: deleted ? "" : "1", at: "" })}>Deleted files</Button>
      <Button name="timeline" aria-pressed={!!at} onClick={() => goTo({ at: at ? "" : `${Date.now()}`, deleted: "" })}>Timeline</Button>
      {/* It restores the whole directory, and not what a search has found. */}
      {(at || deleted) && !place.search && <Button name="restore-directory" onClick={restore}>Restore all…</Button>}
    </div>
  );
}

function Files({ place, folder }: { place: Place; folder: Folder | undefined }): VNode {
  if (!folder) return <Failure error={refusal("This is no synced folder", `kith does not sync ${visible(place.folder, 400)}.`)} />;
  // The selection belongs to these, and outlasts a change of the order or the layout.
  const key = JSON.stringify([place.folder, place.dir, place.search, place.deleted, place.at]);
  return (
    <>
      <Tools place={place} folder={folder} />
      {place.at && <Timeline folder={folder.path} atMs={Number(place.at) || 0} onPick={(atMs) => adjust({ at: `${atMs}` })} />}
      <List key={key} place={place} folder={folder} />
    </>
  );
}

export function FileBrowser(): VNode {
  const place = placeNow();
  const folder = folders.value?.folders.find(({ path, name }) => path === place.folder || name === place.folder);
  return (
    <section id="browser" class="stack">
      <Crumbs place={place} name={folder?.name ?? place.folder} />
      <Loaded query={folders}>{() => <Files place={{ ...place, folder: folder?.path ?? place.folder }} folder={folder} />}</Loaded>
    </section>
  );
}

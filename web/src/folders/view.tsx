// The view of folders: their cards, or the files of one.

import type { VNode } from "preact";
import { folders } from "../data";
import { HostedCard } from "../replicas/hosted";
import { parameter } from "../route";
import { Loaded } from "../ui/failure";
import { Button, Hint } from "../ui/parts";
import { byName } from "../words";
import { addFolder, joinFolder } from "./adding";
import { FileBrowser } from "./browser/view";
import { FolderCard } from "./card";
import { Offers } from "./offers";

const Overview = (): VNode => (
  <div>
    <div class="buttons above">
      <Button name="add-folder" class="primary" onClick={addFolder}>Add folder…</Button>
      <Button name="join-folder" onClick={() => joinFolder({})}>Join with a ticket…</Button>
    </div>
    <Loaded query={folders}>
      {({ folders: own, replicas, offers }) => (
        <>
          {own.length + replicas.length === 0 && (
            <Hint>No synced folders yet. Add one to keep it in sync across your devices, with a history of changed and deleted files.</Hint>
          )}
          <div class="list">{own.toSorted(byName).map((folder) => <FolderCard key={folder.path} folder={folder} />)}</div>
          <div class="list hosted">{replicas.toSorted(byName).map((replica) => <HostedCard key={replica.id} replica={replica} />)}</div>
          {offers.length > 0 && <Offers all={offers} />}
        </>
      )}
    </Loaded>
  </div>
);

export const FoldersView = (): VNode => (parameter("folder") ? <FileBrowser /> : <Overview />);

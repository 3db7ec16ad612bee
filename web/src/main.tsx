// Signs in, draws the page, and feeds it the daemon's events.

import "./style/page.css";
import "./style/network.css";
import "./style/panels.css";
import "./style/dashboard.css";
import "./style/browser.css";
import "./style/health.css";
import { render } from "preact";
import { whenOver } from "./api";
import { isRemote, store } from "./live";
import { isVisible, writes } from "./query";
import { enter, keyInAddress } from "./session";
import { left, shut } from "./shell/gate";
import { Page } from "./shell/page";
import { followAddress } from "./route";
import { isRestarting } from "./shell/restart";
import { followTheme } from "./shell/theme";
import { follow } from "./stream";
import { together } from "./together.js";
import { tellNews } from "./ui/toast";

async function begin(): Promise<void> {
  const hasLink = keyInAddress() !== "";
  const me = await enter();
  if (me === null) shut(hasLink ? "link" : "none");
  whenOver(() => shut(isRemote() ? "grant" : "session"));
  store.push({ name: "self", data: { id: me } });
  store.flush();
  followAddress();
  render(<Page />, document.querySelector("#page") as HTMLElement);
  if (me !== null) await together((event) => store.push(event), follow, left.signal);
}

const noteVisibility = (): void => void (isVisible.value = !document.hidden);

followTheme();
noteVisibility();
document.addEventListener("visibilitychange", noteVisibility);
// The user may have edited a file of settings in another window.
addEventListener("focus", () => (writes.value += 1));
// A link that is opened where the page is changes only the part after #, and loads nothing.
addEventListener("hashchange", () => keyInAddress() && location.reload());
// A lost connection is no news during a restart.
store.listen((now, before) => isRestarting.value || tellNews(now, before));
void begin();

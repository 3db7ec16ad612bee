// The banner for settings that wait for a restart. The daemon knows which do, so every browser shows the same.

import { Refused } from "./api";
import { confirmed } from "./dialog";
import { alertBox, button, byId, h, setText } from "./dom";
import { failureOf } from "./failure";
import { call, read } from "./operations";
import type { PendingRestart } from "./shapes";
import { said } from "./toast";
import { visible } from "./words";

const POLL_MS = 500;
const RESTART_MS = 120_000;
/** Settings that can cut the browser off from the daemon. */
const DISCONNECTING = /^(control\.listen|network\.(name|secret|member_list|key|cert|controller\.listen\.(addr|port)))$/;

/** Null while the daemon is down or cannot read its settings, which the header and Settings report. */
async function pendingRestart(): Promise<PendingRestart | null> {
  try {
    return await read("restart", {});
  } catch (error) {
    if (error instanceof Refused) return null;
    throw error;
  }
}

async function hasRestarted(deadline: number): Promise<boolean> {
  await new Promise((wake) => setTimeout(wake, POLL_MS));
  if ((await pendingRestart())?.settings.length === 0) return true;
  return Date.now() < deadline && hasRestarted(deadline);
}

export class RestartBanner {
  #element = byId("restart");
  #text = h("p", { role: "status" });
  #button = button("Restart now", "primary", () => this.#restart());
  #problem = alertBox();
  #pending: PendingRestart = { settings: [] };
  #requests = 0;

  constructor() {
    this.#element.append(this.#text, this.#button, this.#problem);
    // A terminal or another tab may have changed a setting.
    addEventListener("focus", () => void this.refresh());
  }

  get isRestarting(): boolean {
    return this.#button.disabled;
  }

  async refresh(): Promise<void> {
    const request = (this.#requests += 1);
    const pending = await pendingRestart();
    if (!pending || request !== this.#requests || this.isRestarting) return;
    this.#problem.replaceChildren();
    this.#show(pending);
  }

  #show(pending: PendingRestart): void {
    const { settings, unavailable } = pending;
    this.#pending = pending;
    this.#element.hidden = settings.length === 0;
    this.#button.hidden = Boolean(unavailable);
    const reason = unavailable ? ` kith cannot restart itself: ${visible(unavailable, 300)}.` : "";
    setText(this.#text, `Restart kith to apply: ${settings.map(({ title }) => title).join(", ")}.${reason}`);
  }

  async #restart(): Promise<void> {
    const risky = this.#pending.settings.find(({ key }) => DISCONNECTING.test(key));
    if (risky && !(await confirmed("Restart kith?", `The change of “${risky.title}” can disconnect this web UI or your other devices. You would then need a terminal on this device.`, "Restart"))) return;
    this.#button.disabled = true;
    this.#problem.replaceChildren();
    setText(this.#text, "Restarting kith…");
    try {
      await call("restart", null);
      if (await hasRestarted(Date.now() + RESTART_MS)) {
        this.#pending = { settings: [] };
        said("kith has restarted");
      } else {
        this.#problem.append("kith has not come back at this address. On that device, run kith status, then kith open.");
      }
    } catch (error) {
      this.#problem.append(failureOf(error));
    }
    this.#button.disabled = false;
    this.#show(this.#pending);
  }
}

// The banner for settings that wait for a restart. The daemon knows which do.

import { signal } from "@preact/signals";
import type { VNode } from "preact";
import { log } from "../live";
import { call, read } from "../operations";
import { Query, writes } from "../query";
import type { PendingRestart } from "../shapes";
import { confirmed } from "../ui/dialog";
import { Alert, refusal } from "../ui/failure";
import { Button } from "../ui/parts";
import { useTask } from "../ui/task";
import { said } from "../ui/toast";
import { visible } from "../words";

const POLL_MS = 500;
const RESTART_MS = 120_000;
/** Settings that can cut the browser off from the daemon. */
const DISCONNECTING = /^(control\.listen|network\.(name|secret|member_list|key|cert|controller\.listen\.(addr|port)))$/;

export const isRestarting = signal(false);

/** The daemon logs each change of its settings. */
const pending = new Query(() => read("restart", {}), () => [log.value.at(-1)?.number, writes.value], true);

async function awaitRestart(deadline: number): Promise<void> {
  if (Date.now() > deadline) throw refusal("kith has not come back at this address", "On that device, run kith status, then kith open.");
  await new Promise((wake) => setTimeout(wake, POLL_MS));
  await pending.refresh();
  if (pending.value?.settings.length !== 0) await awaitRestart(deadline);
}

async function restart({ settings }: PendingRestart): Promise<void> {
  const risky = settings.find(({ key }) => DISCONNECTING.test(key));
  const words = `The change of “${risky?.title}” can disconnect this web UI or your other devices. You would then need a terminal on this device.`;
  if (risky && !(await confirmed("Restart kith?", words, "Restart"))) return;
  isRestarting.value = true;
  try {
    await call("restart", null);
    await awaitRestart(Date.now() + RESTART_MS);
    said("kith has restarted");
  } finally {
    isRestarting.value = false;
  }
}

function Banner({ waiting }: { waiting: PendingRestart }): VNode {
  const task = useTask();
  const titles = waiting.settings.map(({ title }) => title).join(", ");
  const reason = waiting.unavailable ? ` kith cannot restart itself: ${visible(waiting.unavailable, 300)}.` : "";
  return (
    <section id="restart" aria-label="Restart needed">
      <p role="status">{isRestarting.value ? "Restarting kith…" : `Restart kith to apply: ${titles}.${reason}`}</p>
      {!reason && <Button class="primary" disabled={isRestarting.value} onClick={() => task.run(() => restart(waiting))}>Restart now</Button>}
      <Alert error={task.error} />
    </section>
  );
}

export const RestartBanner = (): VNode | null => (pending.value?.settings.length ? <Banner waiting={pending.value} /> : null);

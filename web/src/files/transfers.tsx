// The lists of transfers: progress, speed, limits and sources.

import type { VNode } from "preact";
import { post } from "../api";
import { deviceName, transfers } from "../live";
import type { Transfer } from "../shapes";
import { confirmed } from "../ui/dialog";
import { Bar, Button } from "../ui/parts";
import { attempt, copy } from "../ui/toast";
import { clock, count, dotted, size, visible } from "../words";
import { isRunning } from "./entries";
import { Place, Receivers, resume } from "./parts";

const PHASES: Partial<Record<Transfer["phase"], string>> = {
  waiting: "queued",
  seeking: "searching",
  hashing: "reading",
  done: "ready to download",
  fetching: "downloading",
  full: "disk full",
};

async function stop(number: number, name: string): Promise<void> {
  if (!(await confirmed(`Stop the transfer of ${name}?`, `Downloaded parts of ${name} are kept, so you can resume later.`, "Stop"))) return;
  await attempt(post(`transfers/${number}/stop`), () => `Stopped the transfer of ${name}`);
}

function figures(row: Transfer, share: number): string {
  const pace = isRunning(row)
    ? [
      row.bytes_per_second > 0 && `${size(row.bytes_per_second)}/s`,
      typeof row.eta_s === "number" && `${clock(row.eta_s)} left`,
      row.bottleneck && `limited by: ${visible(row.bottleneck)}`,
    ]
    : [row.seconds > 0 && `in ${row.seconds.toFixed(row.seconds < 10 ? 1 : 0)} s`];
  const progress = row.bytes > 0 && `${Math.floor(share * 100)} % · ${size(row.bytes_done)} of ${size(row.bytes)}`;
  return dotted(row.kind === "get" ? "download" : "preparation", progress, ...pace);
}

function TransferCard({ row }: { row: Transfer }): VNode {
  const { ticket, phase, kind } = row;
  const name = visible(row.name, 80) || row.file_id?.slice(0, 8) || visible(row.path, 80);
  const share = row.bytes > 0 ? Math.min(1, row.bytes_done / row.bytes) : Number(phase === "done");
  const problem = visible(row.problem, 400) || row.left_out.map((one) => visible(one, 120)).join("; ");
  const mayResume = kind === "get" && (phase === "stopped" || phase === "failed");
  return (
    <article class="item transfer" data-transfer={row.transfer} data-phase={phase}>
      <header>
        <strong class="peer name">{name}</strong>
        <span class="pill phase" data-kind={phase}>{phase === "done" && kind === "get" ? "verified" : (PHASES[phase] ?? phase)}</span>
        {ticket && <Button class="small ticket" onClick={() => copy(ticket, "Ticket")}>Copy ticket</Button>}
        {ticket && mayResume && <Button class="small resume" onClick={() => resume(ticket, row.path, name)}>Resume</Button>}
        {isRunning(row) && <Button class="small stop" onClick={() => stop(row.transfer, name)}>Stop</Button>}
      </header>
      <Bar percent={Math.round(share * 100)} label={name} />
      <p class="numbers">{figures(row, share)}</p>
      <Place path={row.path} />
      {problem && <p class="problem">{problem}</p>}
      <ul class="sources">
        {isRunning(row) && row.sources.map(({ id, pieces, lies, bytes_per_second: rate }) => (
          // A source that only waits for a rate limit has no measured rate.
          <li key={id}>from {deviceName(id)}: {count(pieces, "piece")}{rate > 0 && `, ${size(rate)}/s`}{lies > 0 && `, ${count(lies, "corrupt piece")}`}</li>
        ))}
      </ul>
      <Receivers all={row.receivers} />
    </article>
  );
}

function cards(areDone: boolean): VNode[] {
  const rows = [...transfers.value.values()].filter(({ phase }) => (phase === "done") === areDone);
  return rows.toSorted((a, b) => b.transfer - a.transfer).map((row) => <TransferCard key={row.transfer} row={row} />);
}

export function OpenTransfers(): VNode | null {
  const all = cards(false);
  return all.length === 0 ? null : <section class="part"><h3>Transfers</h3><div class="list">{all}</div></section>;
}

/** Transfers that succeeded are folded away, because their files are listed. */
export function FinishedTransfers(): VNode | null {
  const all = cards(true);
  return [...transfers.value.values()].every(isRunning) ? null : (
    <div class="part">
      {all.length > 0 && <details><summary>Finished transfers</summary><div class="list">{all}</div></details>}
      <Button class="small clear" onClick={() => attempt(post("transfers/clear"))}>Clear finished transfers</Button>
    </div>
  );
}

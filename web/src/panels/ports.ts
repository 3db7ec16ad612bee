// The ports of this machine that lead to other nodes, and the form for a new one.

import { post } from "../api";
import { formDialog } from "../dialog";
import { button, h, keyed, setText } from "../dom";
import { Polled } from "../poll";
import type { Forward, Forwarded, Forwards } from "../shapes";
import { attempt, copy, said } from "../toast";
import { count, size, visible } from "../words";
import { Offers } from "./offers";

const PORT_MAX = 65_535;

export class Ports {
  readonly element: HTMLElement;
  readonly offers: Offers = new Offers(() => this.#rows.now());
  readonly #rows: Polled<Forwards>;

  constructor(shown: () => boolean) {
    const list = h("div", { class: "list" });
    this.element = h("section", { class: "ports", hidden: true }, h("h3", {}, "Forwarded ports"), list);
    this.#rows = new Polled<Forwards>("forwards", shown, ({ forwards, offers }) => {
      this.offers.show(offers);
      this.element.hidden = forwards.length === 0;
      keyed(list, forwards, (row) => String(row.local), (row) => this.#make(row), change);
    });
  }

  stale(): void {
    this.#rows.stale();
  }

  /** Asks which port of a node to use here. */
  open(id: string, name: string, done: () => void): void {
    const words = `Forwards a local port to a port on ${name}. ${name} must offer the port first.`;
    const fields = [
      { name: "port", label: "Remote port", hint: "22", required: true, max: 5 },
      { name: "local", label: "Local port (empty: any free port)", hint: "2222", max: 5 },
      { name: "save", label: "Keep this forward after a restart", kind: "check" } as const,
    ];
    formDialog("Forward a port", words, fields, "Forward", async (data) => {
      const [port, local] = ["port", "local"].map((field) => numberOf(String(data.get(field)).trim()));
      const opened = await post<Forwarded>("forward", { to: id, port, local, save: data.get("save") !== null });
      said(`Forwarding 127.0.0.1:${opened.local} to port ${port} of ${name}`);
      await this.#rows.now();
      done();
    });
  }

  #make({ local }: Forward): HTMLElement {
    const stop = async (): Promise<void> => {
      await attempt(post<Forwarded>("forward/stop", { local }), () => `Stopped forwarding port ${local}`);
      await this.#rows.now();
    };
    return h("article", { class: "item port", "data-port": local },
      h("header", {},
        h("strong", { class: "peer name" }),
        button("Copy address", "small", () => void copy(`127.0.0.1:${local}`, "Address")),
        button("Stop", "small stop", () => void stop()),
      ),
      h("p", { class: "numbers" }),
      h("p", { class: "problem" }),
    );
  }
}

/** The number of a port; empty means 0, any free one. Other text is left to the daemon to refuse. */
const numberOf = (text: string): number | string =>
  /^\d*$/.test(text) && Number(text) <= PORT_MAX ? Number(text) : text;

function change(element: HTMLElement, row: Forward): void {
  const [name, numbers, problem] = [".name", ".numbers", ".problem"].map((part) => element.querySelector(part) as Element) as [Element, Element, Element];
  setText(name, `127.0.0.1:${row.local} → port ${row.port} of ${visible(row.to)}`);
  const passed = `${size(row.bytes_sent)} sent, ${size(row.bytes_received)} received`;
  const interrupted = row.interrupted ? `, ${row.interrupted} interrupted` : "";
  setText(numbers, `${count(row.connections, "connection")} open${interrupted} · ${passed}`);
  setText(problem, visible(row.problem ?? "", 300));
}

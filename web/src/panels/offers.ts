// The ports that this node offers, who is connected to them, and the form for a new offer.

import { post } from "../api";
import { formDialog } from "../dialog";
import { button, h, keyed, partOf, setText } from "../dom";
import type { Offered, OfferedPort } from "../shapes";
import { attempt, said } from "../toast";
import { count, visible } from "../words";

export class Offers {
  readonly element: HTMLElement;
  readonly #list = h("div", { class: "list" });

  constructor(readonly refresh: () => Promise<void>) {
    this.element = h("section", { class: "offers", hidden: true }, h("h3", {}, "Offered ports"), this.#list);
  }

  show(offers: OfferedPort[]): void {
    this.element.hidden = offers.length === 0;
    const key = (offer: OfferedPort): string => JSON.stringify([offer.port, offer.source, offer.service, offer.to]);
    keyed(this.#list, offers, key, (offer) => this.#make(offer), update);
  }

  /** Asks which port to offer to a node. */
  add(id: string, name: string, done: () => void): void {
    const words = `${name} can reach this port until you stop the offer. It replaces an earlier offer of the same port.`;
    const fields = [{ name: "service", label: "Port, or a host on this network and its port", hint: "22 or printer.lan:631", required: true, max: 270 }];
    formDialog("Offer a port", words, fields, "Offer", async (data) => {
      const offered = await post<Offered>("offer", { service: String(data.get("service")).trim(), to: [id] });
      said(`Port ${offered.port} is offered to ${name}`);
      await this.refresh();
      done();
    });
  }

  #make({ port, service, to, source }: OfferedPort): HTMLElement {
    const stop = async (): Promise<void> => {
      await attempt(post("offer/stop", { port }), () => `Port ${port} is no longer offered`);
      await this.refresh();
    };
    const audience = to.length === 0 ? "all devices" : visible(to.join(", "), 300);
    return h("article", { class: "item port", "data-offer": port },
      h("header", {},
        h("strong", { class: "peer name" }, `Port ${port} (${visible(service, 300)}) for ${audience}`),
        source === "settings"
          ? h("span", {}, "set in forward.offer")
          : button("Stop", "small stop", () => void stop()),
      ),
      h("p", { class: "numbers" }),
      h("p", { class: "problem" }),
    );
  }
}

function update(element: HTMLElement, offer: OfferedPort): void {
  const clients = offer.clients.map((client) => `${visible(client.name)}: ${count(client.connections, "connection")}`);
  setText(partOf(element, ".numbers"), clients.join(" · ") || "No connections");
  setText(partOf(element, ".problem"), visible(offer.problem ?? "", 300));
}

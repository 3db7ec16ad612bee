// The files in the made-up daemon's messages. A sent file counts as received once its message is read.

import { parsed } from "./world.mjs";

export function deliveries(world, who) {
  const of = (letter, id, at_ms, state) => (who && id !== who ? [] : parsed(letter.text ?? "").files).map(({ ticket, file_id, bytes }) => {
    const label = world.nodes.get(id)?.label ?? "";
    const name = world.files.get(file_id)?.name ?? letter.text.split("\n")[0];
    const why = state === "waiting" && letter.to ? `${label} has not downloaded the file yet` : "";
    return { with: id, label, online: true, message: letter.id, at_ms, file_id, name, bytes, bytes_done: state === "received" ? bytes : 0, state, why, held: false, arriving: false, superseded: false, refused: false, ticket: letter.to ? null : ticket };
  });
  return {
    sent: world.outbox.flatMap((letter) => of(letter, letter.to, letter.created_ms, { read: "received", expired: "failed" }[letter.state] ?? "waiting")).toReversed(),
    incoming: world.inbox.flatMap((letter) => of(letter, letter.from, letter.received_ms, "waiting")),
    download_dir: "/home/alice/Downloads",
  };
}

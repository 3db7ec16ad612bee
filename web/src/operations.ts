// Requests whose paths, parameters and answers the compiler checks against the daemon's operations.

import { get, post } from "./api";
import type { Gets, Posts } from "./shapes";

/** Sends a GET. A parameter fills its place in the path, such as `{who}`, or else goes into the query. */
export function read<Path extends keyof Gets>(path: Path, parameters: Gets[Path]["takes"]): Promise<Gets[Path]["returns"]> {
  let target: string = path;
  const query: string[] = [];
  for (const [name, value] of Object.entries(parameters)) {
    const encoded = encodeURIComponent(String(value));
    if (path.includes(`{${name}}`)) target = target.replace(`{${name}}`, encoded);
    else query.push(`${name}=${encoded}`);
  }
  return get(query.length ? `${target}?${query.join("&")}` : target);
}

/** Sends a POST. */
export function call<Path extends keyof Posts>(path: Path, body: Posts[Path]["takes"]): Promise<Posts[Path]["returns"]> {
  return post(path, body ?? {});
}

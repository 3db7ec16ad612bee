// What the user has chosen to keep of an offered folder. The deepest rule decides; "" is the whole folder.

import type { AskAccept } from "../shapes";

const isBelow = (path: string, directory: string): boolean => path !== directory && (!directory || path.startsWith(`${directory}/`));
const parentOf = (path: string): string => path.slice(0, Math.max(path.lastIndexOf("/"), 0));

export class Choice {
  #whole = true;
  /** Each rule differs from the one above it. */
  #rules = new Map<string, { include: boolean; bytes: number }>();

  has(path: string): boolean {
    return path ? (this.#rules.get(path)?.include ?? this.has(parentOf(path))) : this.#whole;
  }

  isMixed(path: string): boolean {
    return [...this.#rules.keys()].some((other) => isBelow(other, path));
  }

  /** Keeps or drops all at and below a path, which has this size. */
  set(path: string, include: boolean, bytes: number): void {
    for (const other of this.#rules.keys()) if (other === path || isBelow(other, path)) this.#rules.delete(other);
    if (!path) this.#whole = include;
    else if (this.has(path) !== include) this.#rules.set(path, { include, bytes });
  }

  /** The size of what is kept of a folder with this size. */
  bytes(total: number): number {
    return [...this.#rules.values()].reduce((sum, { include, bytes }) => sum + (include ? bytes : -bytes), this.#whole ? total : 0);
  }

  /** A rule is made after those above it, so they are in order. A merge must not send the files in unchecked directories. */
  request(merge = false): Pick<AskAccept, "on_demand" | "select"> {
    return { on_demand: !this.#whole, select: [...this.#rules].map(([path, { include }]) => ({ path, include, on_demand: !merge })) };
  }
}

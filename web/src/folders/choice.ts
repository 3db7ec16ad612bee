// What the user has chosen to keep of an offered folder. The deepest rule decides; "" is the whole folder.

import { signal } from "@preact/signals";
import type { AskAccept } from "../shapes";

const isBelow = (path: string, directory: string): boolean => path !== directory && (!directory || path.startsWith(`${directory}/`));
const parentOf = (path: string): string => path.slice(0, Math.max(path.lastIndexOf("/"), 0));

export class Choice {
  readonly #whole = signal(true);
  /** Each rule differs from the one above it. */
  readonly #rules = signal<ReadonlyMap<string, { include: boolean; bytes: number }>>(new Map());

  has(path: string): boolean {
    return path ? (this.#rules.value.get(path)?.include ?? this.has(parentOf(path))) : this.#whole.value;
  }

  isMixed(path: string): boolean {
    return [...this.#rules.value.keys()].some((other) => isBelow(other, path));
  }

  /** Keeps or drops all at and below a path, which has this size. */
  set(path: string, include: boolean, bytes: number): void {
    const rules = new Map([...this.#rules.value].filter(([other]) => other !== path && !isBelow(other, path)));
    if (!path) this.#whole.value = include;
    else if (this.has(parentOf(path)) !== include) rules.set(path, { include, bytes });
    this.#rules.value = rules;
  }

  /** The size of what is kept of a folder with this size. */
  bytes(total: number): number {
    return [...this.#rules.value.values()].reduce((sum, { include, bytes }) => sum + (include ? bytes : -bytes), this.#whole.value ? total : 0);
  }

  /** A rule is made after those above it, so they are in order. A merge must not send the files in unchecked directories. */
  request(merge = false): Pick<AskAccept, "on_demand" | "select"> {
    return { on_demand: !this.#whole.value, select: [...this.#rules.value].map(([path, { include }]) => ({ path, include, on_demand: !merge })) };
  }
}

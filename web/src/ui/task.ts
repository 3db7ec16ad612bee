// An action of the user that takes time, and may fail.

import { signal } from "@preact/signals";
import { useMemo } from "preact/hooks";

export class Task {
  readonly #state = signal<{ isBusy: boolean; error?: unknown }>({ isBusy: false });

  get isBusy(): boolean {
    return this.#state.value.isBusy;
  }

  /** Why the last run has failed. */
  get error(): unknown {
    return this.#state.value.error;
  }

  /** Does nothing while another run is under way. */
  async run(work: () => Promise<unknown>): Promise<void> {
    if (this.isBusy) return;
    this.#state.value = { isBusy: true };
    try {
      await work();
      this.#state.value = { isBusy: false };
    } catch (error) {
      this.#state.value = { isBusy: false, error };
    }
  }
}

export const useTask = (): Task => useMemo(() => new Task(), []);

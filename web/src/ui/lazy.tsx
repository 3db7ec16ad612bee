// Loads code when it is first needed, so that the first view appears soon.

import { signal } from "@preact/signals";
import type { ComponentType, VNode } from "preact";
import { Loaded } from "./failure";
import { failed } from "./toast";

export function lazy<Props extends object>(load: () => Promise<ComponentType<Props>>): (props: Props) => VNode {
  const loaded = signal<{ value?: ComponentType<Props>; error?: unknown }>({}, {
    watched() {
      void load().then((value) => (loaded.value = { value }), (error: unknown) => (loaded.value = { error }));
    },
  });
  return (props) => <Loaded query={loaded.value}>{(Content) => <Content {...props} />}</Loaded>;
}

export function withModule<Module>(module: Promise<Module>, use: (module: Module) => unknown): void {
  module.then(use).catch(failed);
}

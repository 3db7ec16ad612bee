// A button that opens a menu, with the keys of the WAI-ARIA menu button pattern.

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { Button, type ButtonProps, type Parent, Tool } from "./parts";

export const MenuItem = ({ class: style = "", ...props }: ButtonProps): VNode =>
  <Button role="menuitem" tabIndex={-1} class={`small ${String(style)}`} {...props} />;

export function Menu({ label, onToggle, children }: { label: string; onToggle?: (isOpen: boolean) => void } & Parent): VNode {
  /** The item that gets the focus when the menu opens; null while it is closed. */
  const first = useSignal<number | null>(null);
  const element = useRef<HTMLDivElement>(null);
  const isOpen = first.value !== null;
  const items = (): HTMLElement[] => [...(element.current?.querySelectorAll<HTMLElement>("[role=menuitem]:enabled") ?? [])];
  const focus = (index: number): void => items().at(index % items().length)?.focus();

  useLayoutEffect(() => {
    if (first.value === null) return undefined;
    element.current?.lastElementChild?.scrollIntoView({ block: "nearest" });
    focus(first.value);
    onToggle?.(true);
    return () => onToggle?.(false);
  }, [isOpen]);

  function leave(): void {
    element.current?.querySelector("button")?.focus();
    first.value = null;
  }

  function onKeyDown(event: KeyboardEvent): void {
    const at = items().findIndex((item) => item === event.target);
    const next = { ArrowDown: at + 1, ArrowUp: Math.max(at, 0) - 1, Home: 0, End: -1 }[event.key];
    if (!isOpen && !event.key.startsWith("Arrow")) return;
    // The page's shortcuts are off while the menu is open.
    event.stopPropagation();
    if (event.key === "Escape" || event.key === "Tab") leave();
    if (next === undefined) return;
    event.preventDefault();
    if (isOpen) focus(next);
    else first.value = next;
  }

  function onFocusOut({ relatedTarget }: FocusEvent): void {
    if (!(relatedTarget instanceof Node && element.current?.contains(relatedTarget))) first.value = null;
  }

  // Safari does not focus a clicked button, which would close the menu before the click. `leave`
  // runs before an item's action, so that a dialog returns the focus to the opener.
  return (
    <div ref={element} class="menu" onKeyDown={onKeyDown} onFocusOut={onFocusOut} onMouseDown={(event) => event.preventDefault()}>
      <Tool class="small opener" label={label} icon="more" aria-haspopup="menu" aria-expanded={isOpen}
        onClick={() => (isOpen ? leave() : (first.value = 0))} />
      <div role="menu" aria-label={label} hidden={!isOpen} onClickCapture={leave}>{children}</div>
    </div>
  );
}

// Keyboard shortcuts. Those of a view come before those of the page.

import { useLayoutEffect } from "preact/hooks";

/** Handles keys that no field or dialog uses. */
export function useKeys(bindings: Record<string, (() => void) | undefined>, isOfView = false): void {
  useLayoutEffect(() => {
    function handle(event: KeyboardEvent): void {
      if (event.defaultPrevented || event.ctrlKey || event.metaKey || event.altKey || document.querySelector("dialog[open]")) return;
      const isTyping = (event.target as Element).matches("input:not([type=checkbox]), textarea, select");
      const action = bindings[event.key];
      if (!action || (isTyping && event.key !== "Escape")) return;
      event.preventDefault();
      action();
    }
    // An event reaches the document before the window.
    const target: EventTarget = isOfView ? document : window;
    target.addEventListener("keydown", handle as EventListener);
    return () => target.removeEventListener("keydown", handle as EventListener);
  }, [bindings]);
}

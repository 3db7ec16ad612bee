// The navigation. One view is visible at a time, and the address says which.

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { addressOf, go } from "../route";
import { Icon } from "../ui/icons";
import { Button } from "../ui/parts";
import { type Tab, tab, TABS, view } from "./views";

const STEPS: Record<string, number> = { ArrowRight: 1, ArrowDown: 1, ArrowLeft: -1, ArrowUp: -1 };

/** Shows a tab's view, and gives the tab the focus. */
export function showTab({ name }: Tab): void {
  go(name);
  document.getElementById(`tab-${name}`)?.focus();
}

function step(event: KeyboardEvent): void {
  const by = STEPS[event.key];
  if (!by) return;
  showTab(TABS.at((TABS.indexOf(tab.value) + by) % TABS.length) as Tab);
  event.preventDefault();
}

export function Tabs(): VNode {
  // On a phone, only the first tabs are visible until "More" is pressed.
  const isExpanded = useSignal(false);
  function choose({ name }: Tab): void {
    isExpanded.value = false;
    go(name);
  }
  return (
    <nav id="nav" aria-label="Views">
      <div id="tabs" role="tablist" aria-label="Views" onKeyDown={step}>
        {TABS.map((one) => {
          const isSelected = one === tab.value;
          return (
            <button key={one.name} type="button" id={`tab-${one.name}`} role="tab" tabIndex={isSelected ? 0 : -1}
              aria-selected={isSelected} aria-controls={isSelected ? `panel-${view.value.name}` : undefined} onClick={() => choose(one)}>
              <Icon name={one.name} />{one.title}<span class="badge">{one.badge?.() || null}</span>
            </button>
          );
        })}
      </div>
      <Button id="more" aria-expanded={isExpanded.value} onClick={() => (isExpanded.value = !isExpanded.value)}>
        <Icon name="more" />More
      </Button>
    </nav>
  );
}

export function Sections(): VNode | null {
  const { sections } = tab.value;
  return !sections ? null : (
    <nav id="sections" aria-label="Sections">
      {sections.map(({ name, title }) => (
        <a key={name} id={`section-${name}`} href={addressOf(name)} aria-current={name === view.value.name ? "page" : undefined}>{title}</a>
      ))}
    </nav>
  );
}

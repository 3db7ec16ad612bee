// Small elements that several views use.

import { useSignal } from "@preact/signals";
import type { ComponentChildren, ComponentProps, VNode } from "preact";
import { useEffect, useLayoutEffect } from "preact/hooks";
import { count, nameOf, short, visible } from "../words";
import { Icon, type IconName } from "./icons";
import { copy } from "./toast";

/** The pause in typing after which a search starts. */
export const TYPING_MS = 200;

export interface Parent {
  children?: ComponentChildren;
}

export type ButtonProps = ComponentProps<"button">;

/** A sentence, and the command that it asks for. */
export interface Advice {
  text: string;
  command?: string;
  warning?: boolean;
}

/** As the `ref` of an element, it gives that the focus when it appears. */
export const focus = (element: HTMLElement | null): void => element?.focus();

/** A button that does not submit a form. */
export const Button = (props: ButtonProps): VNode => <button type="button" {...props} />;

/** A button with only an icon. */
export const Tool = ({ label, icon, ...props }: { label: string; icon: IconName } & ButtonProps): VNode =>
  <Button class="icon" title={label} aria-label={label} {...props}><Icon name={icon} /></Button>;

export const Muted = ({ children }: Parent): VNode => <p class="muted">{children}</p>;

export const Hint = ({ children }: Parent): VNode => <p class="muted hint">{children}</p>;

/** A word on a colour. The style sheet gives each kind its colour. */
export const Pill = ({ words, tone = words }: { words: string; tone?: string }): VNode => <span class="pill" data-kind={tone}>{words}</span>;

/** A link that opens in a new tab, which learns nothing about this page. */
export const ExternalLink = ({ href, children }: { href: string } & Parent): VNode =>
  <a href={href} title={href} target="_blank" rel="noopener noreferrer">{children}</a>;

export const NodeName = ({ id, label }: { id: string; label: string }): VNode =>
  <><span class="peer">{nameOf({ id, label })}</span><span class="id">{short(id)}</span></>;

export const Bar = ({ percent, label }: { percent: number; label: string }): VNode => (
  <div class="bar" role="progressbar" aria-valuemin={0} aria-valuemax={100} aria-valuenow={percent} aria-label={label}>
    <div style={{ width: `${percent}%` }} />
  </div>
);

/** Says how many rows a list leaves out. */
export const More = ({ all, shown, remedy = "use the search" }: { all: number; shown: number; remedy?: string }): VNode | null =>
  (all > shown ? <p class="muted more">{count(all - shown, "more row")}; {remedy}</p> : null);

/** A line of code with a Copy button. The button shows the result, since dialogs hide toasts. */
export function Copyable({ text, what, style = "small" }: { text: string; what: string; style?: string }): VNode {
  const label = useSignal("Copy");
  const onClick = async (): Promise<void> => void (label.value = (await copy(text, what)) ? "Copied" : "Not copied");
  return <div class="line"><code>{visible(text, 4000)}</code><Button class={style} onClick={onClick}>{label.value}</Button></div>;
}

export const AdviceBox = ({ text, command, warning }: Advice): VNode => (
  <div class={warning ? "advice warning" : "advice"}>
    <p class="peer">{text}</p>
    {command && <Copyable text={command} what="Command" />}
  </div>
);

export const AdviceList = ({ all }: { all: readonly Advice[] }): VNode => <>{all.map((one) => <AdviceBox key={one.text} {...one} />)}</>;

/** A section whose content is drawn, and so kept up to date, only while it is open. */
export function Fold({ summary, open = false, children }: { summary: string; open?: boolean } & Parent): VNode {
  const isOpen = useSignal(open);
  useLayoutEffect(() => void (isOpen.value ||= open), [open]);
  function toggle(event: Event): void {
    event.preventDefault();
    isOpen.value = !isOpen.value;
  }
  return <details open={isOpen.value}><summary onClick={toggle}>{summary}</summary>{isOpen.value && children}</details>;
}

interface SearchProps {
  name: string;
  label: string;
  value: string;
  onSearch: (text: string) => void;
}

/** A field for a search that asks the daemon, and so waits for a pause in typing. */
export function SearchField({ name, label, value, onSearch }: SearchProps): VNode {
  const typed = useSignal<string | null>(null);
  // Spaces at the ends are no part of the search, but stay in the field.
  useLayoutEffect(() => void (typed.value = typed.value?.trim() === value ? typed.value : null), [value]);
  const wanted = typed.value?.trim() ?? value;
  useEffect(() => {
    const timer = wanted === value ? undefined : setTimeout(() => onSearch(wanted), TYPING_MS);
    return () => clearTimeout(timer);
  }, [wanted, value, onSearch]);
  return (
    <input type="search" name={name} maxLength={200} placeholder={label} aria-label={label} value={typed.value ?? value}
      onInput={(event) => (typed.value = event.currentTarget.value)} />
  );
}

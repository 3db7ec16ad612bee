// Forms and their fields. The browser keeps what is typed, so drawing them again loses nothing.

import type { ComponentChildren, VNode } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { Dialog, useClose } from "./dialog";
import { Alert } from "./failure";
import { Button, Muted, type Parent } from "./parts";
import { useTask } from "./task";

interface Labelled {
  name: string;
  label: string;
  required?: boolean;
}

interface FieldProps extends Labelled {
  type?: "text" | "datetime-local";
  hint?: string;
  /** The text until the user changes it. */
  value?: string;
  max?: number;
}

export const Field = ({ name, label, required, type = "text", hint, value, max }: FieldProps): VNode => (
  <label class="field">
    <span>{label}</span>
    <input type={type as "text"} name={name} required={required} placeholder={hint} defaultValue={value} maxLength={max}
      autocomplete="off" spellcheck={false} />
  </label>
);

export const Check = ({ name, label, required, checked, value }: Labelled & { checked?: boolean; value?: string }): VNode => (
  <label class="check peer"><input type="checkbox" name={name} defaultValue={value} required={required} defaultChecked={checked} />{label}</label>
);

/** Values with their descriptions. */
export type Choices = readonly (readonly [string, string])[];

export const Options = ({ all }: { all: Choices }): VNode => <>{all.map(([value, words]) => <option key={value} value={value} label={words} />)}</>;

/** The first choice is the default. */
export const Select = ({ name, label, required, choices }: Labelled & { choices: Choices }): VNode =>
  <label class="field"><span>{label}</span><select name={name} required={required}><Options all={choices} /></select></label>;

/** A list of check boxes with one name. */
export const Boxes = ({ name, label, choices, none }: Labelled & { choices: Choices; none: string }): VNode => (
  <fieldset>
    <legend>{label}</legend>
    <div class="picker">
      {choices.map(([value, words]) => <Check key={value} name={name} value={value} label={words} />)}
      {choices.length === 0 && <Muted>{none}</Muted>}
    </div>
  </fieldset>
);

/** The trimmed text of a field; empty if the form has none of that name. */
export const textIn = (data: FormData, name: string): string => String(data.get(name) ?? "").trim();

interface FormProps extends Parent {
  name: string;
  /** The label of the button that submits it, and its style. */
  action: string;
  look?: "primary" | "danger" | "";
  disabled?: boolean;
  send: (data: FormData, form: HTMLFormElement) => Promise<unknown>;
  /** Further buttons. */
  buttons?: ComponentChildren;
  style?: string;
  onInput?: (data: FormData) => void;
  /** Is called with the form once it is drawn. */
  drawn?: (form: HTMLFormElement) => void;
}

/** Submits one request at a time, and shows why it has failed. */
export function Form({ name, action, look = "primary", disabled, send, buttons, style, onInput, drawn, children }: FormProps): VNode {
  const task = useTask();
  const element = useRef<HTMLFormElement>(null);
  // The dialog around it opens only after this effect.
  useLayoutEffect(() => queueMicrotask(() => element.current && drawn?.(element.current)), []);
  function onSubmit(event: Event): void {
    const form = event.currentTarget as HTMLFormElement;
    event.preventDefault();
    void task.run(() => send(new FormData(form), form));
  }
  return (
    <form ref={element} name={name} class={style} onSubmit={onSubmit} onInput={(event) => onInput?.(new FormData(event.currentTarget))}>
      {children}
      <Alert error={task.error} />
      <div class="buttons">{buttons}<button type="submit" class={look} disabled={task.isBusy || disabled}>{action}</button></div>
    </form>
  );
}

export const focusField = (form: HTMLFormElement): void => form.querySelector<HTMLElement>("input, select, textarea")?.focus();

/** A form in a dialog, which closes when `send` has succeeded. */
export function FormDialog({ title, words, send, children, ...props }: { title: string; words: string } & FormProps): VNode {
  const close = useClose();
  return (
    <Dialog title={title}>
      <Form {...props} send={(data, form) => send(data, form).then(close)} drawn={focusField} buttons={<Button onClick={close}>Cancel</Button>}>
        <Muted>{words}</Muted>
        {children}
      </Form>
    </Dialog>
  );
}

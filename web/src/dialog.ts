// Dialogs: confirmations and small forms.

import { alertBox, h, muted } from "./dom";
import { failureOf } from "./failure";
import { icon } from "./icons";

export interface Field {
  name: string;
  label: string;
  kind?: "text" | "lines" | "check" | "time";
  hint?: string;
  /** The initial text of a one-line input. */
  value?: string;
  /** The initial state of a checkbox. */
  checked?: boolean;
  required?: boolean;
  max?: number;
  /** The only values allowed, each with its description. The first is the default. */
  choices?: readonly [string, string][];
  /** What stands beside the input. */
  beside?: (input: HTMLInputElement) => HTMLElement;
}

let lists = 0;

/** A form field with a label. */
export function field({ name, label, kind = "text", hint, value, checked, required, max, choices, beside }: Field): HTMLElement {
  const shared = { name, required: required ?? false, maxlength: max, placeholder: hint };
  if (kind === "check") return h("label", { class: "check" }, h("input", { type: "checkbox", name, checked, required }), label);
  if (choices) {
    const options = choices.map(([value, words]) => h("option", { value }, words));
    return h("label", { class: "field" }, h("span", {}, label), h("select", { name, required }, ...options));
  }
  const input =
    kind === "lines"
      ? h("textarea", { ...shared, rows: 4 })
      : h("input", { type: kind === "time" ? "datetime-local" : "text", autocomplete: "off", spellcheck: "false", value, ...shared });
  // A button in a label would be part of its text.
  if (beside && input instanceof HTMLInputElement) {
    input.id = `beside-${(lists += 1)}`;
    return h("div", { class: "field" }, h("label", { for: input.id }, label), h("div", { class: "beside" }, input, beside(input)));
  }
  return h("label", { class: "field" }, h("span", {}, label), input);
}

/** The trimmed text of a form field; empty if the form has none of that name. */
export const textIn = (data: FormData, name: string): string => String(data.get(name) ?? "").trim();

/** Shows a dialog, and removes it when it closes. With `closedby`, it gets no Close button. */
export function open(dialog: HTMLDialogElement): void {
  const before = document.activeElement;
  // Touch screens have no Esc, and the other buttons may be below the edge of a small one.
  if (!dialog.hasAttribute("closedby")) dialog.prepend(h("button", { type: "button", class: "icon dismiss", "aria-label": "Close", onclick: () => dialog.close() }, icon("close")));
  document.body.append(dialog);
  dialog.addEventListener("close", () => {
    dialog.remove();
    if (before instanceof HTMLElement || before instanceof SVGElement) before.focus();
  });
  dialog.showModal();
}

/** Asks for confirmation. */
export function confirmed(title: string, words: string, action: string): Promise<boolean> {
  return new Promise((resolve) => {
    const dialog = h("dialog", { class: "ask", "aria-labelledby": "ask-title" });
    const yes = h("button", { class: "danger", type: "submit", value: "yes", name: "yes" }, action);
    const no = h("button", { type: "submit", value: "no", name: "no", autofocus: true }, "Cancel");
    dialog.append(
      h("form", { method: "dialog" },
        h("h2", { id: "ask-title" }, title),
        h("p", {}, words),
        h("div", { class: "buttons" }, no, yes),
      ),
    );
    dialog.addEventListener("close", () => resolve(dialog.returnValue === "yes"));
    open(dialog);
  });
}

/** Submits the form, one request at a time. Shows errors in `problem`. */
export function onSubmit(
  form: HTMLFormElement,
  button: HTMLButtonElement,
  problem: HTMLElement,
  send: (data: FormData) => Promise<void>,
): void {
  form.addEventListener("submit", async (event) => {
    event.preventDefault();
    button.disabled = true;
    problem.replaceChildren();
    try {
      await send(new FormData(form));
    } catch (error) {
      problem.replaceChildren(failureOf(error));
    } finally {
      button.disabled = false;
    }
  });
}

/** A form in a dialog. Closes when `send` succeeds, else shows the error. */
export function formDialog(
  title: string,
  words: string,
  fields: readonly Field[],
  action: string,
  send: (data: FormData) => Promise<void>,
  name = title.toLowerCase(),
): HTMLDialogElement {
  const dialog = h("dialog", { class: "ask", "aria-labelledby": "form-title" });
  const problem = alertBox();
  const button = h("button", { class: "primary", type: "submit" }, action);
  const form = h("form", { name },
    h("h2", { id: "form-title" }, title),
    muted(words),
    ...fields.map(field),
    problem,
    h("div", { class: "buttons" },
      h("button", { type: "button", onclick: () => dialog.close() }, "Cancel"),
      button,
    ),
  );
  onSubmit(form, button, problem, async (data) => {
    await send(data);
    dialog.close();
  });
  dialog.append(form);
  form.querySelector("input, select, textarea")?.setAttribute("autofocus", "");
  open(dialog);
  return dialog;
}

/** A dialog that only shows something. */
export function sheet(title: string, ...content: Node[]): HTMLDialogElement {
  const dialog = h("dialog", { class: "ask sheet", "aria-labelledby": "sheet-title" });
  dialog.append(
    h("h2", { id: "sheet-title" }, title),
    ...content,
    h("div", { class: "buttons" }, h("button", { type: "button", autofocus: true, onclick: () => dialog.close() }, "Close")),
  );
  dialog.addEventListener("click", (event) => event.target === dialog && dialog.close());
  open(dialog);
  return dialog;
}

// The open dialogs. They are views like any other, and so follow the daemon.

import { signal } from "@preact/signals";
import { type ComponentChildren, createContext, createRef, type RefObject, type VNode } from "preact";
import { useContext, useId, useLayoutEffect } from "preact/hooks";
import { Loaded } from "./failure";
import { Button, type Parent, Tool } from "./parts";

interface Entry {
  content: VNode;
  element: RefObject<HTMLDialogElement | null>;
  close: () => void;
}

const entries = signal<readonly Entry[]>([]);
const Current = createContext<Entry>(null as never);

/** Shows a dialog above all others. `content` must draw a `Dialog`. */
export function open(content: VNode, closed?: () => void): void {
  const opener = document.activeElement;
  const entry: Entry = { content, element: createRef(), close };
  function close(): void {
    if (!entries.value.includes(entry)) return;
    entry.element.current?.close();
    entries.value = entries.value.filter((other) => other !== entry);
    if (opener instanceof HTMLElement || opener instanceof SVGElement) opener.focus();
    closed?.();
  }
  entries.value = [...entries.value, entry];
}

/** Closes the dialog that the caller is in. */
export const useClose = (): (() => void) => useContext(Current).close;

export const Dialogs = (): VNode =>
  <>{entries.value.map((entry) => <Current.Provider key={entry} value={entry}>{entry.content}</Current.Provider>)}</>;

interface DialogProps extends Parent {
  title: string;
  style?: string | undefined;
  /** What closes it besides its own buttons: nothing, Esc, or also a click beside it. */
  closedBy?: "none" | "escape" | "any";
}

export function Dialog({ title, style = "", closedBy = "escape", children }: DialogProps): VNode {
  const { element, close } = useContext(Current);
  const id = useId();
  useLayoutEffect(() => element.current?.showModal(), []);
  const isFirm = closedBy === "none";
  // Browsers let a second Esc pass the cancel event.
  const onKeyDown = (event: KeyboardEvent): unknown => isFirm && event.key === "Escape" && event.preventDefault();
  function onClick({ target, detail, clientX: x, clientY: y }: MouseEvent): void {
    // The second click of a double click on the opener lands beside the dialog.
    if (closedBy !== "any" || target !== element.current || detail > 1) return;
    const { left, right, top, bottom } = (target as Element).getBoundingClientRect();
    if (x < left || x > right || y < top || y > bottom) close();
  }
  return (
    <dialog ref={element} class={`ask ${style}`} aria-labelledby={id} onClose={close} onKeyDown={onKeyDown} onClick={onClick}
      onCancel={(event) => isFirm && event.preventDefault()}>
      {/* Touch screens have no Esc, and the other buttons may be below the edge of a small one. */}
      {!isFirm && <Tool class="icon dismiss" label="Close" icon="close" onClick={close} />}
      <h2 id={id}>{title}</h2>
      {children}
    </dialog>
  );
}

/** A dialog that shows something. `buttons` stand beside Close. */
export function Sheet({ title, style = "", buttons, children }: Omit<DialogProps, "closedBy"> & { buttons?: ComponentChildren }): VNode {
  return (
    <Dialog title={title} style={`sheet ${style}`} closedBy="any">
      {children}
      <div class="buttons">{buttons}<Button autofocus onClick={useClose()}>Close</Button></div>
    </Dialog>
  );
}

/** Asks for confirmation. The question does not change while it is being read. */
export function confirmed(title: string, words: string, action: string): Promise<boolean> {
  let isConfirmed = false;
  function Question(): VNode {
    const close = useClose();
    function agree(): void {
      isConfirmed = true;
      close();
    }
    return (
      <Dialog title={title}>
        <p>{words}</p>
        <div class="buttons">
          <Button name="no" autofocus onClick={close}>Cancel</Button>
          <Button name="yes" class="danger" onClick={agree}>{action}</Button>
        </div>
      </Dialog>
    );
  }
  return new Promise((answer) => open(<Question />, () => answer(isConfirmed)));
}

/** Opens a dialog for the result of an operation that is under way. */
export function report(title: string, waiting: string, work: Promise<ComponentChildren>): void {
  const result = signal<{ value?: ComponentChildren; error?: unknown }>({});
  void work.then((value) => (result.value = { value }), (error: unknown) => (result.value = { error }));
  const Result = (): VNode => <Loaded query={result.value} waiting={waiting}>{(value) => value}</Loaded>;
  open(<Sheet title={title}><div class="result" role="status"><Result /></div></Sheet>);
}

import { button, element } from "./element.ts";

export interface Question {
  readonly title: string;
  readonly text: string;
  /** The item being changed, shown verbatim. */
  readonly subject?: string;
  /** Label of the confirm button. */
  readonly action: string;
  /** Label of the other button, if "Cancel" would be ambiguous. */
  readonly dismiss?: string;
  /** Inputs that the user fills in. The dialog stays open while `isValid` returns false. */
  readonly form?: { readonly fields: readonly HTMLElement[]; isValid(): boolean };
}

/** Asks the user to confirm a change. Resolves to true if they do; Escape cancels. */
export function confirmed({
  title,
  text,
  subject,
  action,
  dismiss,
  form,
}: Question): Promise<boolean> {
  return new Promise((resolve) => {
    const dialog = element("dialog", { "aria-labelledby": "question" });
    const no = button(dismiss ?? "Cancel", () => dialog.close("no"));
    const accept = (): void => {
      if (form?.isValid() ?? true) dialog.close("yes");
    };
    dialog.append(
      element("h2", { id: "question" }, title),
      element("p", {}, text),
      subject === undefined ? "" : element("pre", { class: "subject" }, subject),
      ...(form?.fields ?? []),
      element("div", { class: "actions" }, no, button(action, accept, form ? "primary" : "danger")),
    );
    dialog.addEventListener("close", () => {
      dialog.remove();
      resolve(dialog.returnValue === "yes");
    });
    document.body.append(dialog);
    dialog.showModal();
    if (form === undefined) no.focus();
  });
}

import { button, element } from "./element.js";

export interface Question {
  readonly title: string;
  readonly text: string;
  /** The item being changed, shown verbatim. */
  readonly subject?: string;
  /** Label of the confirm button. */
  readonly action: string;
}

/** Asks the user to confirm a change. Resolves to true if they do; Escape cancels. */
export function confirmed({ title, text, subject, action }: Question): Promise<boolean> {
  return new Promise((resolve) => {
    const dialog = element("dialog", { "aria-labelledby": "question" });
    const answer = (value: string) => (): void => dialog.close(value);
    const no = button("Cancel", answer("no"));
    dialog.append(
      element("h2", { id: "question" }, title),
      element("p", {}, text),
      subject === undefined ? "" : element("pre", { class: "subject" }, subject),
      element("div", { class: "actions" }, no, button(action, answer("yes"), "danger")),
    );
    dialog.addEventListener("close", () => {
      dialog.remove();
      resolve(dialog.returnValue === "yes");
    });
    document.body.append(dialog);
    dialog.showModal();
    no.focus();
  });
}

/* The dialogs that ask for more than a confirmation. Each resolves to `undefined` if it is dismissed. */
import type { StepRow } from "../queue-types.ts";
import { confirmed } from "./confirm.ts";
import { element } from "./element.ts";
import { nameLabel } from "./escapes.ts";
import { stateBadge, stepName } from "./queue-links.ts";

export async function askForSignal(id: string, awaited: string) {
  const name = element("input", { required: true });
  // An input would drop the line breaks of a name.
  name.value = awaited;
  const shown = name.value;
  const value = jsonField('{"by": "ann"}');
  const isSure = await confirmed({
    ...{ title: "Send a signal", subject: nameLabel(id), action: "Send" },
    text: "The job gets the value from waitFor. Each signal can be sent only once.",
    form: {
      fields: [element("label", {}, "Signal", name), value.label],
      isValid: () => name.reportValidity() && value.isValid(),
    },
  });
  const signal = name.value === shown ? awaited : name.value;
  return isSure ? { signal, value: value.input.value } : undefined;
}

export async function askForMessage(id: string) {
  const { label, input, isValid } = jsonField('"Hello"');
  const isSure = await confirmed({
    ...{ title: "Post a message", subject: nameLabel(id), action: "Post" },
    text: "The job gets the value from receive, after the messages that were posted before.",
    form: { fields: [label], isValid },
  });
  return isSure ? { value: input.value } : undefined;
}

export async function askForSteps(id: string, steps: readonly StepRow[]) {
  const choices = [...new Map(steps.map(({ name, state }) => [name, state]))].map(
    ([name, state]) => {
      const box = element("input", { type: "checkbox" });
      return {
        name,
        box,
        label: element("label", { class: "check" }, box, stepName(name), stateBadge(state)),
      };
    },
  );
  const chosen = () => choices.filter(({ box }) => box.checked).map(({ name }) => name);
  const isValid = (): boolean => {
    const { box } = choices[0]!;
    box.setCustomValidity(chosen().length > 0 ? "" : "Choose a step.");
    return box.reportValidity();
  };
  const list = element(
    "fieldset",
    {},
    element("legend", {}, "Start from"),
    ...choices.map(({ label }) => label),
  );
  const isSure = await confirmed({
    ...{ title: "Retry from a step", subject: nameLabel(id), action: "Retry job", dismiss: "Back" },
    text:
      "The step and all after it run again, even those that had succeeded, so their effects may repeat. " +
      "Earlier steps keep their results. Choose several only if they ran side by side.",
    form: { fields: [list], isValid },
  });
  const names = chosen();
  // For a single name, `retry` checks that no step beside it has been overlooked.
  return isSure ? { fromStep: names.length === 1 ? names[0] : names } : undefined;
}

function jsonField(placeholder: string) {
  const input = element("textarea", { rows: "3", placeholder });
  const isValid = (): boolean => {
    input.setCustomValidity(isJson(input.value) ? "" : 'Enter JSON, such as true or "text".');
    return input.reportValidity();
  };
  return { input, isValid, label: element("label", {}, "Value, as JSON", input) };
}

/** An empty text is sent as `null`. */
function isJson(text: string): boolean {
  try {
    JSON.parse(text.trim() || "null");
    return true;
  } catch {
    return false;
  }
}

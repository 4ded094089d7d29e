import type { ProcessEntry } from "../api-types.ts";
import { element } from "./element.ts";
import { nameLabel } from "./escapes.ts";

/** Shows a process like `worker.js pid 12 on web-1`. */
export function processLabel(process: ProcessEntry | null): HTMLElement {
  if (process === null) {
    return element(
      "span",
      { class: "note", title: "Versions before 0.3 do not name their process." },
      "unknown",
    );
  }
  const { name, pid, machine } = process;
  return element(
    "span",
    { class: "process" },
    element("bdi", {}, nameLabel(name)),
    " ",
    element("span", { class: "note" }, `pid ${pid} on ${nameLabel(machine)}`),
  );
}

import { emptyState } from "./element.js";
import type { Page, View } from "./page.js";

const everyMs = 1_000;

/** Creates a view that reloads once a second while the tab is visible. */
export function pollingView(
  page: Page,
  draw: (root: HTMLElement) => Promise<void>,
): View & { readonly reload: () => void } {
  const root = document.createElement("div");
  root.append(emptyState("Loading …"));
  let isAsking = false;
  const ask = (): void => {
    if (isAsking || document.hidden) return;
    isAsking = true;
    page.attempt(async () => {
      try {
        await draw(root);
      } finally {
        isAsking = false;
      }
    });
  };
  ask();
  const timer = setInterval(ask, everyMs);
  return { root, reload: ask, close: () => clearInterval(timer) };
}

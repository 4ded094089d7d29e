import { ApiError } from "./api.ts";
import { element, emptyState, update } from "./element.ts";
import type { Page, View } from "./page.ts";

/** A reload that is slow is followed by a pause this many times as long, to spare the server. */
const restFactor = 4;
const restMsMax = 30_000;

/** Returns the pause before the next reload, after one that took `tookMs`. */
export function pauseMs(everyMs: number, tookMs: number): number {
  return Math.max(everyMs, Math.min(restMsMax, restFactor * tookMs));
}

export interface PollingView extends View {
  /** Draws again as soon as possible. */
  reload(): void;
  close(): void;
}

/** Creates a view that reloads every `everyMs` while the tab is visible. */
export function pollingView(
  page: Page,
  draw: (root: HTMLElement) => Promise<void>,
  everyMs = 1_000,
): PollingView {
  const root = document.createElement("div");
  root.append(emptyState("Loading …"));
  let state: "resting" | "asking" | "outdated" | "closed" = "resting";
  let timer = 0;
  const ask = async (): Promise<void> => {
    const startedMs = performance.now();
    try {
      if (!document.hidden) await draw(root).catch((error: unknown) => showRefusal(root, error));
    } finally {
      const delayMs = state === "outdated" ? 0 : pauseMs(everyMs, performance.now() - startedMs);
      if (state !== "closed") [state, timer] = ["resting", window.setTimeout(reload, delayMs)];
    }
  };
  const reload = (): void => {
    if (state === "asking") state = "outdated";
    if (state !== "resting") return;
    clearTimeout(timer);
    state = "asking";
    page.attempt(ask);
  };
  const close = (): void => {
    state = "closed";
    clearTimeout(timer);
  };
  reload();
  return { root, reload, close };
}

/** Whether asking again will not cure this error. */
export function isLasting(error: unknown): error is ApiError {
  const lasting = ["PERMISSION_DENIED", "INVALID_REQUEST", "INVALID_RESPONSE", "VERSION_MISMATCH"];
  return error instanceof ApiError && lasting.includes(error.code);
}

/** Replaces the view by a lasting error. Rethrows all others. */
function showRefusal(root: HTMLElement, error: unknown): void {
  if (!isLasting(error)) throw error;
  update(root, emptyState("This cannot be shown", element("p", {}, `${error.message}.`)));
}

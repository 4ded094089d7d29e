import type { LocksAnswer, PlaceEntry, QueueEntry } from "../src/api-types.js";
import { call } from "./api.js";
import { previewOf } from "./bytes.js";
import { element, emptyState, update } from "./element.js";
import { count, counted, duration } from "./format.js";
import type { Page, View } from "./page.js";
import { pollingView } from "./polling.js";

/** Lists the holders and waiters of each queue, in queue order. */
export function locksView(page: Page): View {
  return pollingView(page, async (root) => {
    const { queues, more } = await call<LocksAnswer>("locks");
    if (queues.length === 0) {
      const text = "This page lists locks, semaphores and elections.";
      update(root, emptyState("Nothing is held", element("p", {}, text)));
      return;
    }
    update(
      root,
      ...queues.map(queueCard),
      more ? element("p", { class: "note" }, "The list is truncated.") : "",
    );
  });
}

function queueCard({ kind, name, limit, places, hidden }: QueueEntry): HTMLElement {
  const holders = places.filter(({ holds }) => holds).length;
  const waiting = places.length - holders + hidden;
  const held = limit === 1 ? "held" : `${count(holders)} of ${count(limit)} held`;
  const waits = waiting === 0 ? "no waiters" : `${count(waiting)} waiting`;
  const names = ["", "Token", "Known as", "Lease", "Expires unless renewed"];
  const head = element("tr", {}, ...names.map((text) => element("th", { scope: "col" }, text)));
  return element(
    "section",
    { class: "queue" },
    element("h2", {}, name, element("span", { class: "role" }, kind)),
    element("p", { class: "summary" }, `${held} · ${waits}`),
    element(
      "table",
      { class: "rows" },
      element("thead", {}, head),
      element("tbody", {}, ...places.map(placeRow)),
    ),
    hidden > 0 &&
      element("p", { class: "note" }, `${counted(hidden, "more is waiting", "more are waiting")}.`),
  );
}

function placeRow({ token, holds, lease, remainingMs, value }: PlaceEntry): HTMLElement {
  const known = value === "" ? "" : previewOf(value, Number.POSITIVE_INFINITY);
  return element(
    "tr",
    { class: holds ? "holds" : undefined },
    element("td", {}, element("span", { class: "state" }, holds ? "holds" : "waits")),
    element("td", { class: "number", "data-label": "token" }, count(token)),
    element("td", { class: "value" }, known),
    element("td", { class: "number", "data-label": "lease" }, String(lease)),
    element(
      "td",
      { class: "number", "data-label": "ends" },
      remainingMs === null ? "–" : `in ${duration(remainingMs)}`,
    ),
  );
}

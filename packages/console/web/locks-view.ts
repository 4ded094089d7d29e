import type { LocksAnswer, PlaceEntry, QueueEntry } from "../src/api-types.js";
import { call } from "./api.js";
import { previewOf } from "./bytes.js";
import { element, emptyState, table, update } from "./element.js";
import { nameLabel } from "./escapes.js";
import { count, counted, duration, time } from "./format.js";
import type { Page, View } from "./page.js";
import { pollingView } from "./polling.js";
import { processLabel } from "./process-label.js";

/** Lists the holders and waiters of each queue, in queue order. */
export function locksView(page: Page): View {
  return pollingView(page, async (root) => {
    const { queues, more } = await call<LocksAnswer>("locks");
    if (queues.length === 0 && !more) {
      const text = "This page lists locks, semaphores and elections.";
      update(root, emptyState("Nothing is held", element("p", {}, text)));
      return;
    }
    update(
      root,
      ...queues.map(queueCard),
      more
        ? element("p", { class: "note" }, "The list is truncated. d-engine locks shows more.")
        : "",
    );
  });
}

function queueCard({ kind, name, limit, places, hidden }: QueueEntry): HTMLElement {
  const holders = Math.min(limit, places.length + hidden);
  const waiting = places.length + hidden - holders;
  const held = limit === 1 ? "held" : `${count(holders)} of ${count(limit)} held`;
  const waits = waiting === 0 ? "no waiters" : `${count(waiting)} waiting`;
  const names = ["", "Process", "Since", "Known as", "Token", "Lease", "Expires unless renewed"];
  const rows = places.map((place) => placeRow(place, kind === "election" ? "leads" : "holds"));
  return element(
    "section",
    { class: "queue" },
    element(
      "h2",
      {},
      element("bdi", {}, nameLabel(name)),
      element("span", { class: "role" }, kind),
    ),
    element("p", { class: "summary" }, `${held} · ${waits}`),
    table(names, rows),
    hidden > 0 &&
      element("p", { class: "note" }, `${counted(hidden, "more is", "more are")} not shown.`),
  );
}

function placeRow(place: PlaceEntry, holding: string): HTMLElement {
  const { token, holds, since, lease, remainingMs, value, valueBytes, process } = place;
  return element(
    "tr",
    { class: holds ? "holds" : undefined },
    element("td", {}, element("span", { class: "state" }, holds ? holding : "waits")),
    element("td", {}, processLabel(process)),
    element("td", { "data-label": "since" }, time(since)),
    element("td", { class: "value" }, previewOf(value, valueBytes)),
    element("td", { class: "number", "data-label": "token" }, count(token)),
    element("td", { class: "number", "data-label": "lease" }, String(lease)),
    element(
      "td",
      { class: "number", "data-label": "ends" },
      remainingMs === null ? "–" : `in ${duration(remainingMs)}`,
    ),
  );
}

import type { ChangeAnswer, LocksAnswer, PlaceEntry, QueueEntry } from "../api-types.ts";
import { call } from "./api.ts";
import { previewOf } from "./bytes.ts";
import { confirmed } from "./confirm.ts";
import { button, element, emptyState, table, update } from "./element.ts";
import { nameLabel } from "./escapes.ts";
import { count, counted, duration, time } from "./format.ts";
import type { Page, View } from "./page.ts";
import { pollingView } from "./polling.ts";
import { processLabel } from "./process-label.ts";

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
      ...queues.map((queue) => queueCard(queue, page)),
      more
        ? element("p", { class: "note" }, "The list is truncated. d-engine locks shows more.")
        : "",
    );
  });
}

function queueCard(queue: QueueEntry, page: Page): HTMLElement {
  const { kind, name, limit, places, hidden, stuck } = queue;
  const holders = Math.min(limit, places.length + hidden);
  const waiting = places.length + hidden - holders;
  const held = limit === 1 ? "held" : `${count(holders)} of ${count(limit)} held`;
  const waits = waiting === 0 ? "no waiters" : `${count(waiting)} waiting`;
  const names = ["", "Process", "For", "Known as", "Token", "Lease", "Expires unless renewed", ""];
  const rows = places.map((place) => placeRow(queue, place, page));
  const heldMs = Math.min(...places.filter(({ holds }) => holds).map((one) => one.elapsedMs ?? 0));
  const summary = `${held}${stuck ? ` for ${duration(heldMs)}` : ""} · ${waits}`;
  return element(
    "section",
    { class: "queue lock", "data-key": `${kind}/${limit}/${name}` },
    element(
      "h2",
      {},
      element("bdi", {}, nameLabel(name)),
      element("span", { class: "role" }, kind),
      stuck && element("span", { class: "state bad" }, "may be stuck"),
    ),
    element("p", { class: stuck ? "summary error" : "summary" }, summary),
    table(names, rows),
    hidden > 0 &&
      element("p", { class: "note" }, `${counted(hidden, "more is", "more are")} not shown.`),
  );
}

function placeRow(queue: QueueEntry, place: PlaceEntry, page: Page): HTMLElement {
  const holding = queue.kind === "election" ? "leads" : "holds";
  const mayBreak = place.holds && page.session.level === "full";
  const { token, holds, since, elapsedMs, lease, remainingMs, value, valueBytes, process } = place;
  return element(
    "tr",
    { class: holds ? "holds" : undefined, "data-key": String(token) },
    element("td", {}, element("span", { class: "state" }, holds ? holding : "waits")),
    element("td", {}, processLabel(process)),
    element(
      "td",
      { "data-label": "for" },
      elapsedMs === null ? "–" : duration(elapsedMs),
      since !== null && element("span", { class: "note since" }, ` since ${time(since)}`),
    ),
    element("td", { class: "value" }, previewOf(value, valueBytes)),
    element("td", { class: "number", "data-label": "token" }, count(token)),
    element("td", { class: "number", "data-label": "lease" }, String(lease)),
    element(
      "td",
      { class: "number", "data-label": "unless renewed, ends" },
      remainingMs === null ? "–" : `in ${duration(remainingMs)}`,
    ),
    element(
      "td",
      {},
      mayBreak &&
        button("Break…", () => page.attempt(() => breakLock(queue, place, page)), "danger"),
    ),
  );
}

async function breakLock(
  { kind, name }: QueueEntry,
  { token, process }: PlaceEntry,
  page: Page,
): Promise<void> {
  const question = {
    title: `Take this ${kind === "once" ? "lock" : kind} from its holder?`,
    text: "The next waiter starts at once. The holder is notified within two seconds, so both may run until then.",
    subject: `${nameLabel(name)}\n${processLabel(process).textContent}, token ${token}`,
    action: "Break",
  };
  if (!(await confirmed(question))) return;
  const { changed } = await call<ChangeAnswer>("break-lock", { kind, name, token });
  page.say(
    changed ? "The holder was removed." : "That holder had already left. Nothing was changed.",
  );
}

import type { LeaseEntry, LeasesAnswer } from "../api-types.ts";
import { call } from "./api.ts";
import { keyLabel } from "./bytes.ts";
import { confirmed } from "./confirm.ts";
import { button, element, emptyState, table, update } from "./element.ts";
import { count, counted, duration } from "./format.ts";
import type { Page, View } from "./page.ts";
import { pollingView } from "./polling.ts";

/** Lists client leases with their remaining time and attached keys. */
export function leasesView(page: Page): View {
  let after = 0;
  return pollingView(page, async (root) => {
    const answer = await call<LeasesAnswer>("leases", { after });
    if (answer.count === 0) {
      const text =
        "A key with a lease is deleted when the program that holds the lease stops renewing it.";
      update(root, emptyState("There are no leases", element("p", {}, text)));
      return;
    }
    const turnTo = (id: number): void => {
      after = id;
    };
    update(root, ...leasesOf(answer, page, after, turnTo));
  });
}

function leasesOf(
  { leases, count: total }: LeasesAnswer,
  page: Page,
  after: number,
  turnTo: (after: number) => void,
): HTMLElement[] {
  const names = ["Lease", "Expires unless renewed", "Time to live", "Keys", ""];
  const last = leases.at(-1)?.id ?? 0;
  const first = button("First", () => turnTo(0));
  const next = button("Next", () => turnTo(last));
  first.disabled = after === 0;
  next.disabled = leases.length === 0;
  return [
    element("p", { class: "summary" }, counted(total, "lease")),
    table(
      names,
      leases.map((lease) => leaseRow(lease, page)),
    ),
    ...(leases.length === total
      ? []
      : [element("nav", { class: "pager", "aria-label": "Pages" }, first, next)]),
  ];
}

function leaseRow(lease: LeaseEntry, page: Page): HTMLElement {
  const { id, ttlMs, remainingMs, keyCount, keys } = lease;
  const bar = element("progress", {
    max: String(ttlMs),
    value: String(remainingMs),
    "aria-hidden": "true",
  });
  const revoke = async (): Promise<void> => {
    const text =
      "Its keys will be deleted immediately. A client that holds a lock with this lease will lose the lock and notice shortly after.";
    const subject = keys.map(keyLabel).join("\n");
    const question = { title: `End lease ${id}?`, text, action: "End lease" };
    if (!(await confirmed(subject === "" ? question : { ...question, subject }))) return;
    await call("revoke-lease", { id });
    page.say(`Lease ${id} was ended.`);
  };
  const more = (keyCount ?? 0) - keys.length;
  const shown =
    keyCount === null ? "no permission to read the keys" : keys.map(keyLabel).join(", ");
  return element(
    "tr",
    { "data-key": String(id) },
    element("td", { class: "number", "data-label": "lease" }, String(id)),
    element("td", {}, bar, ` in ${duration(remainingMs)}`),
    element("td", { class: "number", "data-label": "of" }, duration(ttlMs)),
    element("td", { class: "value" }, more > 0 ? `${shown} and ${count(more)} more` : shown),
    element(
      "td",
      {},
      page.session.level === "full" && button("End…", () => page.attempt(revoke), "danger"),
    ),
  );
}

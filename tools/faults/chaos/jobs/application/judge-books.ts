import { isDeepStrictEqual } from "node:util";
import { times } from "../draws.ts";
import type { Violation } from "../history.ts";
import { ACCOUNTS, type Order } from "./application-plan.ts";
import { type Account, emptyAccount, type ShopEntry } from "./shop-events.ts";

const rules: Readonly<Record<string, string>> = {
  add: "an acknowledged job stays",
  tick: "a schedule runs at most once for each time",
};

/** Checks that no work was repeated or left undone, and that the accounts agree with the orders. */
export function judgeBooks(entries: readonly ShopEntry[]): Violation[] {
  const violations: Violation[] = [];
  const orders: Order[] = [];
  const recordedMs = new Map<string, number>();
  const everRecorded = new Set<string>();
  for (const entry of entries) {
    if (entry.kind === "ordered") orders.push(entry.order);
    if (entry.kind === "lost")
      for (const [work, atMs] of recordedMs)
        if (atMs >= entry.savedBeforeMs) recordedMs.delete(work);
    if (entry.kind !== "ran" && entry.kind !== "recorded") continue;
    const work = `${entry.step} of ${entry.job}`;
    const atMs = recordedMs.get(work);
    if (entry.kind === "recorded") {
      recordedMs.set(work, atMs ?? entry.atMs);
      everRecorded.add(work);
    } else if (atMs !== undefined) {
      const message = `process ${entry.pid} ran ${work} ${entry.atMs - atMs} ms after it was recorded`;
      violations.push({ rule: rules[entry.step] ?? "no recorded step runs again", message });
    }
  }
  const books = entries.filter((entry) => entry.kind === "books");
  // A run that was cut short has open orders.
  if (books.length === 0) return violations;
  for (const { id } of orders.filter(({ id }) => !everRecorded.has(`notify of ${id}`)))
    violations.push({ rule: "every job ends", message: `${id} never finished its last step` });
  for (const [id, expected] of accountsAfter(orders).entries()) {
    const wrong = books.find(({ accounts }) => !isDeepStrictEqual(accounts[id], expected));
    if (wrong === undefined) continue;
    const message = `account ${id} of the ${wrong.of} is ${JSON.stringify(wrong.accounts[id])} instead of ${JSON.stringify(expected)}`;
    violations.push({ rule: "each order is booked and ended exactly once", message });
  }
  return violations;
}

function accountsAfter(orders: readonly Order[]): Account[] {
  const accounts = times(ACCOUNTS, emptyAccount);
  for (const { kind, buyer, seller, cents } of orders) {
    const account = accounts[buyer]!;
    account.booked += 1;
    account[kind === "refunded" ? "failed" : "completed"] += 1;
    if (kind === "split") account.parcels += 2;
    if (kind === "refunded") continue;
    account.cents -= cents;
    accounts[seller]!.cents += cents;
  }
  return accounts;
}

import { join } from "node:path";
import type { SharedConfig } from "d-engine";
import { Prng } from "../../../../harness/index.ts";
import { logUniformInteger, times } from "../draws.ts";

export interface ApplicationOptions {
  readonly round: "application";
  readonly seed: number;
  readonly minutes: number;
}

/** In a shorter run, the history and the backups still grow to their limits in the second half. */
export const JUDGED_MINUTES_MIN = 40;
export const ACCOUNTS = 200;
/** A product has about 1 KB, so the catalog is six times as large as the cache. */
export const PRODUCTS = 6_000;
export const ORDERS_PER_SECOND = 4;
export const VISITS_PER_SECOND = 10;
export const TICK_SECONDS = 2;
export const BACKUP_KEY = "the secret of the shop's backups";

export function shopSettings(
  { minutes }: ApplicationOptions,
  folder: string,
): Partial<SharedConfig> {
  return {
    cacheBytes: 2 ** 20,
    // The history must fill early in a run of any length. An hour has about the default.
    historyBytesMax: Math.min(64, minutes) * 2 ** 20,
    closeTimeoutMs: 15_000,
    backupTo: join(folder, "backups"),
    backupKey: BACKUP_KEY,
    backupLagMs: 2_000,
    backupIntervalMs: backupIntervalMs(minutes),
    backupsKept: 3,
    // Otherwise a run that passes midnight keeps one more backup from then on.
    backupDaysKept: 0,
  };
}

export function backupIntervalMs(minutes: number): number {
  return 2 * longestWaitMs(minutes);
}

/** The life of a login, and the longest sleep of an order. */
export function longestWaitMs(minutes: number): number {
  return Math.min(60_000, minutes * 4_000);
}

export const ORDER_KINDS = ["plain", "retried", "confirmed", "split", "refunded"] as const;

export interface Order {
  readonly id: string;
  readonly kind: (typeof ORDER_KINDS)[number];
  readonly buyer: number;
  readonly seller: number;
  readonly cents: number;
  readonly sleepMs: number;
  /** Whether the customer waits for the outcome. */
  readonly isAwaited: boolean;
}

export function drawOrder(random: Prng, minutes: number): Omit<Order, "id"> {
  const buyer = random.below(ACCOUNTS);
  return {
    kind: random.pick(ORDER_KINDS),
    buyer,
    seller: (buyer + 1 + random.below(ACCOUNTS - 1)) % ACCOUNTS,
    cents: random.between(1, 100_000),
    sleepMs: logUniformInteger(random, 50, longestWaitMs(minutes)),
    isAwaited: random.below(3) === 0,
  };
}

export type Incident =
  "upgrade" | "deploy" | "kill host" | "kill guest" | "restart guest" | "lose machine";

export interface PlannedIncident {
  readonly name: Incident;
  readonly afterMs: number;
}

/**
 * Any process may end in the first third of a run. After that, only one guest and its successors
 * do, so that the others have warmed up when the second half begins.
 */
export function drawIncidents({ seed, minutes }: ApplicationOptions): PlannedIncident[] {
  const random = new Prng(seed).split("incidents");
  const repeats = Math.ceil(minutes / 8);
  const early = times(repeats, () =>
    random.shuffle<Incident>(["deploy", "kill host", "kill guest"]),
  ).flat();
  early.splice(random.between(repeats, 2 * repeats), 0, "lose machine");
  const late = times<Incident>(2 * Math.ceil(minutes / 4), (at) =>
    at % 2 ? "kill guest" : "restart guest",
  );
  const spread = (names: Incident[], from: number, to: number) =>
    names.map((name, at) => ({
      name,
      afterMs: minutes * 60_000 * (from + ((to - from) * at) / names.length),
    }));
  return [...spread(["upgrade", ...early], 0.06, 1 / 3), ...spread(late, 0.4, 1)];
}

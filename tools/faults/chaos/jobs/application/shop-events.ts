import type { Usage } from "../../leaks/read-usage.ts";
import type { Event, Stamped } from "../journal.ts";
import type { Incident, Order } from "./application-plan.ts";

/** A balance, and how many of its owner's orders have reached each stage. */
export interface Account {
  cents: number;
  booked: number;
  parcels: number;
  completed: number;
  failed: number;
}

export function emptyAccount(): Account {
  return { cents: 0, booked: 0, parcels: 0, completed: 0, failed: 0 };
}

/** The host's figures. Counters start when the process becomes the host. */
export interface StoreSample {
  readonly keys: number;
  readonly dataBytes: number;
  readonly backupBytes: number;
  readonly pageFileBytes: number;
  readonly pageLiveBytes: number;
  readonly pageReads: number;
  readonly cleanings: number;
}

/** The record of a run, which lies outside the store and survives the loss of the machine. */
export type ShopEvent =
  | { readonly kind: "began"; readonly minutes: number; readonly upgrades: boolean }
  | { readonly kind: "ordered"; readonly order: Order }
  /** Work that must not be repeated has begun, or the store has acknowledged it. */
  | { readonly kind: "ran" | "recorded"; readonly job: string; readonly step: string }
  | { readonly kind: "incident"; readonly name: Incident; readonly fromMs: number }
  /** The machine is gone. The backup was said to have all writes from before `savedBeforeMs`. */
  | { readonly kind: "lost"; readonly savedBeforeMs: number }
  | { readonly kind: "sample"; readonly usage?: Usage; readonly store?: StoreSample }
  /** The load has stopped. */
  | { readonly kind: "ended"; readonly visits: number; readonly expiredLogins: number }
  | {
      readonly kind: "books";
      readonly of: "store" | "last backup";
      readonly accounts: readonly Account[];
    }
  | Extract<Event, { kind: "reported" | "violation" }>;

export type ShopEntry = Stamped<ShopEvent>;

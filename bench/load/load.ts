/** A durable put, a read at one of three consistency levels, or a synchronous local read. */
export const OPERATIONS = ["put", "linearizable", "lease", "eventual", "local"] as const;
export type Operation = (typeof OPERATIONS)[number];

/**
 * A closed loop (`callers` that each await their response), an open loop (a fixed rate
 * `perSecond`), or events delivered to `watchers`.
 */
export type Load =
  | { readonly operation: Operation; readonly callers: number }
  | { readonly operation: Operation; readonly perSecond: number }
  | { readonly operation: "event"; readonly watchers: number };

/** Returns a label such as `put, 1000 callers` or `put, 10000 each second`. */
export function describeLoad(load: Load): string {
  if (load.operation === "event") {
    return `events to ${load.watchers} watchers of a key`;
  }
  if (load.operation === "local") return "local read";
  const read = load.operation === "put" ? "put" : `${load.operation} read`;
  if ("perSecond" in load) return `${read}, ${load.perSecond} each second`;
  return `${read}, ${load.callers} caller${load.callers === 1 ? "" : "s"}`;
}

/** Performs one operation. */
export type Operate = (key: Uint8Array) => Promise<unknown>;

export interface LoadFigures {
  readonly operations: number;
  readonly perSecond: number;
  readonly p50Ms?: number;
  readonly p90Ms?: number;
  readonly p99Ms?: number;
  readonly p999Ms?: number;
  readonly maxMs?: number;
}

/** Throws if a read found nothing, because misses would invalidate the measurement. */
export function mustExist(found: unknown): void {
  if (found === undefined) throw new Error("a prefilled key is missing");
}

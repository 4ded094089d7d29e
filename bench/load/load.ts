/** Durable puts or linearizable reads by `callers` that each await their response, or events to `watchers`. */
export type Load =
  | { readonly operation: "put" | "linearizable"; readonly callers: number }
  | { readonly operation: "event"; readonly watchers: number };

/** Returns a label such as `put, 1000 callers`. */
export function describeLoad(load: Load): string {
  if (load.operation === "event") {
    return `events to ${load.watchers} watchers of a key`;
  }
  const read = load.operation === "put" ? "put" : `${load.operation} read`;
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

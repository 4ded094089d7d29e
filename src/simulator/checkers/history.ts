/**
 * A monotonic timestamp in any unit. Nanoseconds need a `bigint` after 104 days of uptime. Numbers
 * and bigints may be mixed.
 */
export type Instant = number | bigint;

/**
 * One operation as its client saw it, from call to response. An `unknown` operation may take effect
 * at any time after `call`, or never. A `fail` never takes effect.
 */
export interface HistoryOperation {
  readonly client: string;
  /** The node that served the operation. Needed only for `stale` reads. */
  readonly node?: string | undefined;
  readonly op: "put" | "get" | "cas" | "delete";
  readonly key: string;
  /** The value written by `put` or `cas`, or returned by `get`. Absent if the key was missing. */
  readonly value?: string | undefined;
  /** The value that `cas` expects. If absent, the key must not exist. */
  readonly expect?: string | undefined;
  /** For `cas`, whether it succeeded. For `delete`, whether the key existed, if known. */
  readonly done?: boolean | undefined;
  /** The store revision created by an acknowledged write. */
  readonly rev?: number | undefined;
  readonly call: Instant;
  /** Absent if the operation never returned. */
  readonly return?: Instant | undefined;
  readonly status: "ok" | "unknown" | "fail";
  /** Marks an eventual read, which may return any past state but must never go backward. */
  readonly stale?: boolean | undefined;
}

/** Compares numbers and bigints without losing precision. */
export function compareInstants(a: Instant, b: Instant): number {
  if (a === b) return 0;
  return a < b ? -1 : a > b ? 1 : 0;
}

/**
 * Whether `a` returned before `b` was called. An operation with an unknown outcome precedes
 * nothing, because it may take effect at any later time.
 */
export function precedes(a: HistoryOperation, b: HistoryOperation): boolean {
  if (a.status === "unknown" || a.return === undefined) return false;
  return compareInstants(a.return, b.call) < 0;
}

/** Whether the operation's result shows that it changed the store. */
export function isAcknowledgedWrite(operation: HistoryOperation): boolean {
  if (operation.status !== "ok") return false;
  if (operation.op === "put") return true;
  return (operation.op === "cas" || operation.op === "delete") && operation.done === true;
}

/** Formats an operation as one readable line. */
export function describeOperation(operation: HistoryOperation): string {
  const { op, key, value, expect } = operation;
  const text = (bytes: string | undefined) =>
    bytes === undefined ? "none" : JSON.stringify(bytes);
  const what =
    op === "put"
      ? `put ${key} = ${text(value)}`
      : op === "delete"
        ? `delete ${key}`
        : op === "get"
          ? `get ${key}`
          : `cas ${key}: ${text(expect)} to ${text(value)}`;
  const at = operation.node === undefined ? "" : ` at node ${operation.node}`;
  const span = `[${operation.call}, ${operation.return ?? "never answered"}]`;
  return `${span} client ${operation.client}${at}: ${what} -> ${describeAnswer(operation)}`;
}

function describeAnswer(operation: HistoryOperation): string {
  if (operation.status !== "ok") return operation.status;
  const revision = operation.rev === undefined ? "" : ` (revision ${operation.rev})`;
  switch (operation.op) {
    case "get":
      return `${operation.value === undefined ? "none" : JSON.stringify(operation.value)}${revision}`;
    case "cas":
      return (operation.done === true ? "set" : "not set") + revision;
    case "delete":
    case "put":
      return (operation.done === false ? "not found" : "ok") + revision;
  }
}

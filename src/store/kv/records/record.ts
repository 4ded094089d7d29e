/**
 * A key's value and metadata at one revision. Immutable, and created on demand.
 *
 * `recordValue` creates a view of the value. A large value is read from disk when `memory` is first
 * used, so do that before the next event-loop iteration, and do not copy a record by spreading it.
 */
export interface KvRecord {
  readonly memory: ArrayBufferLike;
  /** The value is the slice [`from`, `to`) of `memory`. */
  readonly from: number;
  readonly to: number;
  /** The revision that most recently created the key. */
  readonly createRevision: number;
  /** The store revision that wrote this record. */
  readonly modRevision: number;
  /** The number of writes since the key was created: 1 for a new key. */
  readonly version: number;
  /** The key's lease; 0 for none. */
  readonly lease: number;
}

/** Returns the value as a view into the state. Do not modify it. */
export function recordValue(record: KvRecord): Uint8Array {
  return new Uint8Array(record.memory, record.from, record.to - record.from);
}

export function valueBytes(record: KvRecord): number {
  return record.to - record.from;
}

import type { KvRecord } from "./record.ts";

export type ValueLocation = Pick<KvRecord, "memory" | "from" | "to">;

/**
 * Copies values, and holds the location of the last one.
 *
 * @deprecated Values are kept in pages. This class exists because an earlier release exposes
 *   `History.values`.
 */
export class ValueSlabs implements ValueLocation {
  memory: ArrayBufferLike = new ArrayBuffer(0);
  from = 0;
  to = 0;
  readonly isWasteful: boolean = false;

  take(bytes: Uint8Array, from: number, to: number, revision: number): void {
    this.copy(bytes, from, to, revision);
  }

  copy(bytes: Uint8Array, from: number, to: number, _revision: number): void {
    // Do not use `slice`: on a Node.js Buffer it returns a view.
    this.memory = new Uint8Array(bytes.subarray(from, to)).buffer;
    this.to = to - from;
  }

  release(_memory: ArrayBufferLike | undefined, _length: number): void {
    // Garbage collection frees the copies.
  }

  evacuate(_mover: unknown): number {
    return 0;
  }
}

import type { KvQueryResult } from "@d-engine/codec";
import { EngineError } from "@d-engine/core";

/** Bytes that a key and a value cost in an answer besides themselves, at most. */
const frameBytes = 24;

/** Keeps an answer within its bound before it is built. */
export class AnswerBytes {
  readonly #max: number;
  readonly #advice: string;
  #bytes = 0;

  constructor(max: number, advice: string) {
    this.#max = max;
    this.#advice = advice;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Throws `INVALID_REQUEST` when the answer would grow beyond its bound. */
  add(key: Uint8Array, value: Uint8Array): void {
    this.#bytes += key.length + value.length + frameBytes;
    if (this.#bytes <= this.#max) return;
    throw new EngineError(
      "INVALID_REQUEST",
      `the answer would be larger than ${this.#max} bytes (answerBytesMax); ${this.#advice}`,
    );
  }
}

/** About how many bytes the answer to a query has when it is encoded. */
export function queryAnswerBytes(result: KvQueryResult): number {
  if (result.kind === "leases") return frameBytes * result.ids.length;
  if (result.kind === "lease") {
    return result.keys.reduce((sum, { length }) => sum + length + frameBytes, frameBytes);
  }
  return result.entries.reduce(
    (sum, { key, value }) => sum + key.length + value.length + frameBytes,
    frameBytes,
  );
}

import { EngineError } from "../../../base/errors.ts";
import { channelPayloadSize } from "../../../wire/codec/channel-query.ts";
import type { KvQueryResult } from "../../../wire/codec/kv-command.ts";

/** Maximum framing overhead per key-value pair in a response, in bytes. */
const frameBytes = 24;

/** Enforces the size limit of a response before the response is built. */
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

  /** Throws `INVALID_REQUEST` if the entry would push the response over the limit. */
  add(key: Uint8Array, value: Uint8Array): void {
    this.#bytes += key.length + value.length + frameBytes;
    if (this.#bytes <= this.#max) return;
    throw new EngineError(
      "INVALID_REQUEST",
      `the response would be larger than ${this.#max} bytes (answerBytesMax); ${this.#advice}`,
    );
  }
}

/** Estimates the encoded size of a query result, in bytes. */
export function queryAnswerBytes(result: KvQueryResult): number {
  const payloadBytes = channelPayloadSize(result);
  if (payloadBytes !== undefined) return payloadBytes;
  if (result.kind === "leases") return frameBytes * result.ids.length;
  if (result.kind === "lease") {
    return result.keys.reduce((sum, { length }) => sum + length + frameBytes, frameBytes);
  }
  return result.entries.reduce(
    (sum, { key, value }) => sum + key.length + value.length + frameBytes,
    frameBytes,
  );
}

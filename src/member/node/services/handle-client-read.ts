import { encodeReadSuccess } from "../../../wire/codec/client-success-encoder.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { client } from "../../../wire/proto/index.ts";
import { AnswerBytes } from "../kv-node/answer-bytes.ts";
import type { LocalNode } from "../kv-node/local-node.ts";
import { consistencyOf, decodeRequest, tooManyKeys } from "../streams/decode-request.ts";
import type { StreamLimits } from "../streams/limits.ts";
import type { ServeUnary } from "../streams/served-call.ts";
import { errorAnswer } from "./client-response.ts";

/**
 * Reads keys at one revision. Missing keys are omitted from `read_data`, but the field itself is
 * always set, because clients treat a response without it as malformed.
 */
export function handleClientRead(node: LocalNode, limits: StreamLimits): ServeUnary {
  const answers = new Slab();
  const keys = { itemsMax: limits.readKeysMax, refusal: () => tooManyKeys(limits.readKeysMax) };
  return async (bytes, call) => {
    try {
      const request = decodeRequest(client.ClientReadRequestSchema, bytes, keys);
      const values = await node.read(request.keys, {
        consistency: consistencyOf(request.consistencyPolicy),
        caller: call.caller,
        signal: call.cancellation ?? call.signal,
        timeoutMs: call.timeoutMs,
        answerBytesMax: limits.answerBytesMax,
      });
      const answerBytes = checkedSize(request.keys, values, limits);
      call.reserve?.(answerBytes);
      return { body: encodeReadSuccess(answers, request.keys, values) };
    } catch (error) {
      return errorAnswer(error, "read");
    }
  };
}

/** @throws EngineError if the response would be too large */
function checkedSize(
  keys: readonly Uint8Array[],
  values: readonly (Uint8Array | undefined)[],
  limits: StreamLimits,
): number {
  const size = new AnswerBytes(limits.answerBytesMax, "request fewer keys at a time");
  keys.forEach((key, at) => {
    const value = values[at];
    if (value !== undefined) size.add(key, value);
  });
  return size.bytes;
}

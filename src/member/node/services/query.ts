import { encodeKvQueryResult } from "../../../wire/codec/kv-query-result-encoder.ts";
import { kvService } from "../../../wire/proto/index.ts";
import { queryAnswerBytes } from "../kv-node/answer-bytes.ts";
import type { LocalNode } from "../kv-node/local-node.ts";
import { bytesOfField, consistencyOf, decodeRequest, queryOf } from "../streams/decode-request.ts";
import { REMOTE_WAIT_MS } from "../streams/limits.ts";
import type { ServeUnary } from "../streams/served-call.ts";

/** Serves one query. `QueryResult` has no error field; see `ServeUnary`. */
export function query(node: LocalNode): ServeUnary {
  return async (bytes, call) => {
    const { caller, signal, timeoutMs } = call;
    const schema = kvService.QueryRequestSchema;
    const { consistencyPolicy } = decodeRequest(schema, bytes);
    const asked = queryOf(bytesOfField(schema, schema.field.query.number, bytes));
    const consistency = consistencyOf(consistencyPolicy);
    const result = await node.query(asked, {
      consistency,
      caller,
      signal,
      timeoutMs,
      waitMsMax: REMOTE_WAIT_MS,
    });
    call.reserve?.(queryAnswerBytes(result));
    return { body: encodeKvQueryResult(result) };
  };
}

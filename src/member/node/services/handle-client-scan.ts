import { client, create, toBinary } from "../../../wire/proto/index.ts";
import { AnswerBytes } from "../kv-node/answer-bytes.ts";
import type { LocalNode } from "../kv-node/local-node.ts";
import { consistencyOf, decodeRequest } from "../streams/decode-request.ts";
import type { StreamLimits } from "../streams/limits.ts";
import type { ServeUnary } from "../streams/served-call.ts";

/** Reads all keys under a prefix at one revision. Errors are sent as a gRPC status. */
export function handleClientScan(node: LocalNode, limits: StreamLimits): ServeUnary {
  return async (bytes, call) => {
    const { caller, signal, timeoutMs } = call;
    const request = decodeRequest(client.ScanRequestSchema, bytes);
    const scan = await node.scan(request.prefix, {
      consistency: consistencyOf(request.consistencyPolicy),
      bytesMax: limits.answerBytesMax,
      caller,
      signal,
      timeoutMs,
    });
    const size = new AnswerBytes(limits.answerBytesMax, "scan a longer prefix");
    const entries = scan.entries.map(({ key, value }) => {
      size.add(key, value);
      return create(client.KvEntrySchema, { key, value });
    });
    call.reserve?.(size.bytes);
    const response = create(client.ScanResponseSchema, {
      entries,
      revision: BigInt(scan.revision),
    });
    return { body: toBinary(client.ScanResponseSchema, response) };
  };
}

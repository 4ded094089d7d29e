import { encodeKvWrite } from "@d-engine/codec";
import { isEngineError } from "@d-engine/core";
import { decodeRequest, type ServeUnary } from "@d-engine/node";
import { CompactionRequestSchema } from "@d-engine/proto/etcd";
import { refusal } from "../errors.js";
import type { EtcdNode } from "../etcd-node.js";
import { bounded } from "../numbers.js";

/** Discards values that were overwritten or deleted before a revision. */
export function serveCompact(etcd: EtcdNode): ServeUnary {
  return async (bytes, call) => {
    const revision = bounded(decodeRequest(CompactionRequestSchema, bytes).revision);
    if (revision === 0) throw refusal("compacted");
    const command = encodeKvWrite(etcd.commands, { kind: "compact", revision });
    const applied = etcd.write(command, call, (outcome) => etcd.done(outcome.revision));
    const body = await applied.catch((error: unknown) => {
      // This request can only be invalid because its revision is in the future.
      throw isEngineError(error, "INVALID_REQUEST") ? refusal("futureRevision") : error;
    });
    return { body };
  };
}

import { decodeRequest } from "../../member/node/streams/decode-request.ts";
import type { ServeUnary } from "../../member/node/streams/served-call.ts";
import { encodeKvWrite } from "../../wire/codec/write-marks.ts";
import { DeleteRangeRequestSchema } from "../../wire/proto/etcd.ts";
import { refusal } from "../errors.ts";
import { type EtcdNode, finishResponse } from "../etcd-node.ts";
import { measurePairs, PART_PAIRS } from "../wire/streamed-pairs.ts";
import { checkStillReader } from "./put.ts";
import { checkReader, spanOf } from "./spans.ts";
import { previousPairs } from "./txn-answer.ts";

/** Deletes a range of keys in one revision. An empty range creates no revision. */
export function serveDeleteRange(etcd: EtcdNode): ServeUnary {
  return async (bytes, call) => {
    const request = decodeRequest(DeleteRangeRequestSchema, bytes);
    if (request.key.length === 0) throw refusal("emptyKey");
    const span = spanOf(request);
    const check = (): void => checkReader(etcd.node, call.caller, [span]);
    if (request.prevKv) check();
    const command = { kind: "deleteRange", ...span } as const;
    const encoded = encodeKvWrite(etcd.commands, command);
    const answering = await etcd.writeDeleting(command, encoded, call, (outcome, { history }) => {
      const { revision, detail } = outcome;
      const deleted = detail?.kind === "deleted" ? detail.deleted : 0;
      if (!request.prevKv || deleted === 0) {
        return etcd.answer({ kind: "deleteRange", revision, deleted, previous: [] });
      }
      checkStillReader(check);
      const events = history.latest();
      const found = () => previousPairs(events, 0, deleted);
      const answer = { kind: "deleteRange", revision, deleted } as const;
      if (deleted <= PART_PAIRS) return etcd.answer({ ...answer, previous: [...found()] });
      events.keep?.();
      return async () => {
        const previous = await etcd.inTurns(measurePairs(found, etcd.node.store.leaseNames));
        return etcd.answer({ ...answer, previous });
      };
    });
    return await finishResponse(answering);
  };
}

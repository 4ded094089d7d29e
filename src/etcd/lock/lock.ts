import { decodeRequest } from "../../member/node/streams/decode-request.ts";
import type { ServeUnary } from "../../member/node/streams/served-call.ts";
import {
  KV,
  LockRequestSchema,
  LockResponseSchema,
  UnlockRequestSchema,
  UnlockResponseSchema,
} from "../../wire/proto/etcd.ts";
import { create, toBinary } from "../../wire/proto/index.ts";
import { unknown } from "../errors.ts";
import { Queue, type QueueSetup } from "./queue.ts";

/** Responds once the caller holds the lock, that is, is first in the queue. */
export function serveLock(setup: QueueSetup): ServeUnary {
  return async (bytes, call) => {
    const { name, lease } = decodeRequest(LockRequestSchema, bytes);
    const queue = new Queue(setup, name, call);
    const place = await queue.enter(lease, noValue);
    const header = await queue.holding(place, async () => {
      await queue.waitForTurn(place);
      // The caller's lease may have expired while it waited, deleting its key.
      const { kvs, header } = await setup.ask(KV.method.range, { key: place.key }, call);
      if (kvs[0]?.createRevision !== place.revision) throw unknown("mutex: session is expired");
      return header;
    });
    const answer = create(LockResponseSchema, { key: place.key, ...(header && { header }) });
    return { body: toBinary(LockResponseSchema, answer) };
  };
}

export function serveUnlock({ ask }: QueueSetup): ServeUnary {
  return async (bytes, call) => {
    const { key } = decodeRequest(UnlockRequestSchema, bytes);
    const { header } = await ask(KV.method.deleteRange, { key }, call);
    const answer = create(UnlockResponseSchema, { ...(header && { header }) });
    return { body: toBinary(UnlockResponseSchema, answer) };
  };
}

const noValue = new Uint8Array(0);

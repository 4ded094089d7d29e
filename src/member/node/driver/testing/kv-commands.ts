import type { KvCommand } from "../../../../wire/codec/kv-command.ts";
import { encodePut } from "../../../../wire/codec/put-command.ts";
import { Slab } from "../../../../wire/codec/slab.ts";
import { encodeKvWrite } from "../../../../wire/codec/write-marks.ts";
import { text, utf8 } from "./commands.ts";
import type { RunningKvNode } from "./start-kv-node.ts";

const slab = new Slab();

/** Encodes a command that sets `key` with a TTL. */
export function putFor(key: string, value: string, ttlMs: number): Uint8Array {
  return encodePut(slab, utf8(key), utf8(value), ttlMs);
}

export function kv(command: KvCommand): Uint8Array {
  return encodeKvWrite(slab, command);
}

export function grant(id: number, ttlMs: number): Uint8Array {
  return kv({ kind: "leaseGrant", id, ttlMs, session: false });
}

export function keepAlive(id: number): Uint8Array {
  return kv({ kind: "leaseKeepAlive", id });
}

export function putBound(key: string, lease: number): Uint8Array {
  return kv({ kind: "put", key: utf8(key), value: utf8("v"), lease, ttlMs: 0 });
}

/** A recorded event with its log index and time. */
export interface SeenEvent {
  readonly key: string;
  readonly deleted: boolean;
  readonly revision: number;
  readonly index: number;
  readonly atMs: number;
}

/** Records the node's future events in the returned array. */
export function watchEvents({ store, clock }: RunningKvNode): SeenEvent[] {
  const seen: SeenEvent[] = [];
  store.onEvents = (events) => {
    for (const { key, record, revision } of events) {
      const deleted = record === undefined;
      const index = store.lastApplied;
      seen.push({
        key: `${text(Buffer.from(key, "latin1"))}`,
        deleted,
        revision,
        index,
        atMs: clock.nowMs(),
      });
    }
  };
  return seen;
}

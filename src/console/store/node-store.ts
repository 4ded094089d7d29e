import { realTime } from "../../base/timing/real-time.ts";
import { spanOf } from "../../client/api/key-selection.ts";
import type { KvWriteOutcome } from "../../client/api/kv/kv-port.ts";
import type { LocalWatch } from "../../member/node/watch/local-watch.ts";
import type { Actor } from "../../member/server/admin/embedded-admin.ts";
import { callerLink } from "../../member/server/node-client.ts";
import type { StartedKvNode } from "../../member/server/started-kv-node.ts";
import type { KvEvent } from "../../store/kv/history/kv-event.ts";
import { visibleLease } from "../../store/kv/leases/lease.ts";
import { recordValue } from "../../store/kv/records/record.ts";
import { stringToKey } from "../../wire/codec/key-string.ts";
import type { KvQuery } from "../../wire/codec/kv-command.ts";
import { Slab } from "../../wire/codec/slab.ts";
import { encodeKvWrite } from "../../wire/codec/write-marks.ts";
import type { Change, ChangeSink, ResultOf, Store } from "./store.ts";

/** Bytes of events to take per event-loop iteration. */
const sliceBytes = 256 * 1024;

/** How long a call waits for the cluster, in milliseconds: the node's regular request timeout. */
export function timeoutOf({ node }: StartedKvNode): number {
  return node.driver.options.requestTimeoutMs;
}

/**
 * Reads this node's applied state with the caller's permissions, like `KvService.Query`. The page
 * therefore works on every node, even without a leader, and shows the revision it read.
 */
export function nodeStore(started: StartedKvNode, actor: Actor): Store {
  const { node } = started;
  const { caller } = actor;
  const consistency = node.driver.options.allowClientOverride ? "eventual" : undefined;
  return {
    consistency,
    async query<Query extends KvQuery>(query: Query, bytesMax?: number) {
      return (await node.query(query, { consistency, caller, bytesMax })) as ResultOf<Query>;
    },
    getMulti: (keys) => node.read(keys, { consistency, caller }),
    carry: (command) => carry(command, started, actor),
    write: (command) => carry(encodeKvWrite(new Slab(), command), started, actor),
    watch(prefix, startRevision) {
      const watch = node.watch({ ...spanOf({ prefix }), startRevision }, { caller });
      return (sink) => drain(watch, sink);
    },
  };
}

/** Writes locally or forwards to the leader, in both cases with the caller's identity. */
async function carry(
  bytes: Uint8Array,
  started: StartedKvNode,
  { caller, token }: Actor,
): Promise<KvWriteOutcome> {
  const { node, security } = started;
  const options = { timeoutMs: timeoutOf(started) };
  const here = async (): Promise<KvWriteOutcome> => {
    const outcome = await node.write(bytes, { ...options, caller });
    return { ...outcome, detail: outcome.detail };
  };
  // Console writes are rare, so each one gets its own connection.
  const link = callerLink(node, security, options.timeoutMs, token);
  return await link
    .atLeader(here, (peers, left) => peers.carry(bytes, left), options)
    .finally(() => link.close());
}

/** Drains the watch, one slice per event-loop iteration, before its buffer can overflow. */
function drain(watch: LocalWatch, sink: ChangeSink): void {
  let isScheduled = false;
  const read = (): void => {
    if (isScheduled || sink.over.aborted) return;
    try {
      const message = watch.take(sliceBytes);
      if (message === undefined) return;
      sink.add(message.revision, message.kind === "events" ? message.events.map(changeOf) : []);
      isScheduled = true;
      realTime.setImmediate(() => {
        isScheduled = false;
        read();
      });
    } catch (error) {
      sink.fail(error);
    }
  };
  watch.onReadable = read;
  sink.over.addEventListener("abort", () => watch.close(), { once: true });
  read();
}

function changeOf({ revision, key, record }: KvEvent): Change {
  const pair: Change["pair"] = () =>
    record && {
      key: stringToKey(key),
      value: recordValue(record),
      createRevision: record.createRevision,
      modRevision: record.modRevision,
      version: record.version,
      lease: visibleLease(record.lease),
    };
  return { revision, key, pair };
}

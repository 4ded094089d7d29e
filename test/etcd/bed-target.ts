import { EngineError } from "../../src/base/errors.ts";
import { systemClock } from "../../src/client/api/system-clock.ts";
import { EtcdClient } from "../../src/etcd/import/etcd-client.ts";
import type { Session } from "../../src/etcd/import/write-session.ts";
import { Slab } from "../../src/wire/codec/slab.ts";
import { encodeKvWrite } from "../../src/wire/codec/write-marks.ts";
import { KV } from "../../src/wire/proto/etcd.ts";
import { fromBinary, toBinary } from "../../src/wire/proto/index.ts";
import { CALL_STATUS } from "../../src/wire/rpc/call-status.ts";
import type { CallEnd, NodeChannel } from "../../src/wire/rpc/call-types.ts";
import type { Bed } from "./bed.ts";

/**
 * What happens to a session write. A late write is applied after subsequent writes, or when the
 * session settles.
 */
export type Fate = "answered" | "late" | "request lost" | "answer lost";

/** A fake session that writes to a store; `next` decides the fate of each write. */
export function sessionOf(bed: Bed, next: () => Fate): Session {
  const commands = new Slab();
  let late: (() => Promise<unknown>)[] = [];
  const settle = async (): Promise<void> => {
    const writes = late;
    late = [];
    for (const write of writes) await write();
  };
  return {
    execute: async (command) => {
      const bytes = encodeKvWrite(commands, command);
      const finish = (outcome: { succeeded: boolean; revision: number }) => ({
        ...{ succeeded: outcome.succeeded, revision: outcome.revision, detail: undefined },
      });
      const write = () => bed.running.node.writeWith(bytes, finish);
      if (late.length > 2) void late.shift()!();
      const fate = next();
      if (fate === "answered") return await write();
      if (fate === "answer lost") await write();
      if (fate === "late") late.push(write);
      throw new EngineError("OUTCOME_UNKNOWN", "the connection broke");
    },
    settle,
    close: async () => undefined,
  };
}

/** A read-only etcd client backed by a store. */
export function readerOf(bed: Bed): EtcdClient {
  const ask: NodeChannel["ask"] = (_call, request, done) => {
    const { input, output } = KV.method.range;
    const answering = bed.begin(KV.method.range, fromBinary(input, request) as never);
    void answering.then((told) => {
      if ("answer" in told) return done(toBinary(output, told.answer));
      const code = CALL_STATUS[told.status as keyof typeof CALL_STATUS];
      done({ code, details: told.text, metadata: { get: () => [] } } satisfies CallEnd);
    });
    return () => undefined;
  };
  const channel: NodeChannel = {
    ...{ ask, isUp: true, becomesUp: async () => true, noConnection: async () => "" },
    ...{ renew: () => undefined, close: () => undefined },
    open: () => {
      throw new Error("this fake does not support streams");
    },
  };
  const endpoints = ["10.0.0.1:2379"];
  return new EtcdClient({ name: "it", endpoints, openChannel: () => channel, clock: systemClock });
}

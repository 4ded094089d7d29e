import { beforeEach, describe, expect, it } from "vitest";
import { VirtualClock } from "../../../member/node/driver/testing/virtual-clock.ts";
import { client, create, toBinary } from "../../../wire/proto/index.ts";
import { CALL_STATUS } from "../../../wire/rpc/call-status.ts";
import type {
  CallChannel,
  CallListener,
  CallStart,
  OpenCall,
} from "../../../wire/rpc/call-types.ts";
import type { TransportFailure } from "../../protocol/client-transport.ts";
import type { WatchOutput } from "../../protocol/watch-messages.ts";
import { sessionNumberOf } from "../../protocol/wire-errors.ts";
import { ContractWatches } from "./contract-watches.ts";

const { PUT, CANCELED, PROGRESS } = client.WatchEventType;
const metadata = { get: () => [] };

interface Call {
  readonly start: CallStart;
  readonly listener: CallListener;
  state: "reading" | "paused" | "canceled";
}

let calls: Call[];
let asked: string[];
let said: WatchOutput[];
let ends: TransportFailure[];
let watches: ContractWatches;
beforeEach(() => {
  calls = [];
  asked = [];
  said = [];
  ends = [];
  const channel: CallChannel = {
    ask: ({ path }, _, done) => {
      asked.push(path);
      done(new Uint8Array(0));
      return () => undefined;
    },
    open: (start, listener): OpenCall => {
      const call: Call = { start, listener, state: "reading" };
      calls.push(call);
      const become = (state: Call["state"]) => () => {
        call.state = state;
      };
      const [pause, resume, cancel] = [become("paused"), become("reading"), become("canceled")];
      return { send: () => undefined, end: () => undefined, pause, resume, cancel };
    },
    close: () => undefined,
  };
  watches = new ContractWatches({
    channel,
    address: "a:1",
    clock: new VirtualClock(),
    headers: () => undefined,
    revisionNow: async () => 10,
    received: (output) => void said.push(output),
    ended: (failure) => void ends.push(failure),
  });
});

const key = Uint8Array.of(0x6b);
const plain = { key, rangeEnd: undefined, previous: false, noPut: false, noDelete: false };
const open = (id: number, startRevision = 0): Call => {
  const resumed = startRevision > 0 ? { resumed: true as const } : {};
  watches.send({ kind: "create", id, startRevision, ...plain, ...resumed });
  return calls.at(-1) as Call;
};
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
const sendHeaders = async (call: Call): Promise<void> => {
  call.start.greeted?.(metadata);
  await turn();
};
const say = (call: Call, eventType: client.WatchEventType, revision: number, error = 0): void => {
  const response = { key, eventType, revision: BigInt(revision), error };
  call.listener.received(
    toBinary(client.WatchResponseSchema, create(client.WatchResponseSchema, response)),
  );
};

describe("ContractWatches", () => {
  it("buffers events until the start revision is known", async () => {
    const call = open(1);
    call.start.greeted?.(metadata);
    expect(call.state).toBe("paused");
    say(call, PUT, 11);
    expect(said).toEqual([]);
    await turn();
    expect(said).toMatchObject([
      { kind: "created", id: 1, revision: 10 },
      { kind: "events", id: 1, revision: 11 },
    ]);
    expect(call.state).toBe("reading");
  });

  it("resumes a watch only if nothing was written while it was disconnected", async () => {
    await sendHeaders(open(1, 11));
    await sendHeaders(open(2, 10));
    expect(said).toMatchObject([
      { kind: "created", id: 1, revision: 10 },
      { kind: "canceled", id: 2, code: sessionNumberOf("COMPACTED") },
    ]);
    expect(calls.map(({ state }) => state)).toEqual(["reading", "canceled"]);
  });

  it("ignores the revision of progress messages and reports dropped events", async () => {
    const call = open(1);
    await sendHeaders(call);
    say(call, PROGRESS, 99);
    say(call, CANCELED, 0);
    const code = sessionNumberOf("WATCH_BUFFER_OVERFLOW");
    expect(said.slice(1)).toMatchObject([
      { kind: "progress", revision: 0 },
      { kind: "canceled", code },
    ]);
    const other = open(2);
    await sendHeaders(other);
    say(other, PUT, 12, 5001);
    expect(said.at(-1)).toMatchObject({ kind: "canceled", id: 2, code });
  });

  it("probes a silent node for liveness", async () => {
    await sendHeaders(open(1));
    watches.send({ kind: "progress", id: 1 });
    await turn();
    expect(asked).toEqual(["/d_engine.server.cluster.ClusterManagementService/GetClusterMetadata"]);
    expect(said.at(-1)).toEqual({ kind: "progress", id: 1, revision: 0 });
  });

  it("allows at most 64 watches, so that HTTP/2 streams remain for reads and writes", () => {
    for (let id = 1; id <= 65; id += 1) open(id);
    expect(calls).toHaveLength(64);
    expect(said).toMatchObject([{ id: 65, code: sessionNumberOf("RATE_LIMITED") }]);
  });

  it.each([
    { status: "RESOURCE_EXHAUSTED", code: "RATE_LIMITED", says: "no" },
    { status: "UNIMPLEMENTED", code: "UNIMPLEMENTED", says: 'needs its feature "watch"' },
    { status: "INVALID_ARGUMENT", code: "INVALID_REQUEST", says: "no" },
  ] as const)("ends only the affected watch on $status", ({ status, code, says }) => {
    open(1);
    open(2).listener.ended({ code: CALL_STATUS[status], details: "no", metadata });
    const message = expect.stringContaining(says);
    expect(said).toMatchObject([{ kind: "canceled", id: 2, code: sessionNumberOf(code), message }]);
    expect(ends).toEqual([]);
    expect(calls[0]?.state).toBe("reading");
  });

  it("ends all watches when the node goes away, so that they resume elsewhere", () => {
    open(1);
    const end = { code: CALL_STATUS.UNAVAILABLE, details: "closing", metadata };
    open(2).listener.ended(end);
    calls[0]?.listener.ended(end);
    expect(ends).toEqual([{ kind: "lost", message: "a:1: UNAVAILABLE: closing" }]);
    expect(calls[0]?.state).toBe("canceled");
  });

  it("keeps existing and new watch calls paused until the consumer resumes", async () => {
    const call = open(1);
    await sendHeaders(call);
    watches.pause();
    expect(call.state).toBe("paused");
    const later = open(2);
    await sendHeaders(later);
    expect(later.state).toBe("paused");
    watches.resume();
    expect([call.state, later.state]).toEqual(["reading", "reading"]);
  });
});

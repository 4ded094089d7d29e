// @group long
import { mkdtempSync, rmSync } from "node:fs";
import { type ClientHttp2Session, connect as connectHttp2 } from "node:http2";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { inspect } from "node:util";
import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type LogIndex, nodeId, type Term } from "../../../../src/base/ids.ts";
import { EmbeddedEngine } from "../../../../src/host/embedded-engine.ts";
import { identityHeaders } from "../../../../src/member/node/members/handshake.ts";
import {
  encodePreVote,
  encodeReadIndex,
  encodeRequestVote,
  encodeTimeoutNow,
} from "../../../../src/member/server/peers/peer-codec.ts";
import { PeerSecret } from "../../../../src/member/server/security/peer-secret.ts";
import { PEER_PATHS } from "../../../../src/member/server/wire/peer-methods.ts";
import type { AppendEntries } from "../../../../src/raft/message.ts";
import { encodeAppendEntriesRequest } from "../../../../src/wire/codec/append-entries-request.ts";
import { cluster, kvService, peer } from "../../../../src/wire/proto/index.ts";
import { grpcFrame } from "../../../../test/server/raw-socket.ts";
import { freePort, Prng } from "../../../harness/index.ts";
import { EVERY_RPC, pathOf } from "../every-rpc.ts";
import { mutated } from "../mutate.ts";
import { randomMessage } from "../random-message.ts";
import { GoodClient } from "./good-client.ts";

const clusterSecret = "what all members know";
/** All nodes and callers share one event loop, which a busy machine stalls for a second or more. */
const times = { electionTimeoutMs: 2_000, requestTimeoutMs: 30_000 };
const random = new Prng(781);
const unusedAddress = `127.0.0.1:${await freePort()}`;

let engines: EmbeddedEngine[];
let good: GoodClient;
let base: string;
/** The nodes' error-level log lines, in order. */
const bugs: string[] = [];
beforeAll(async () => {
  base = mkdtempSync(join(tmpdir(), "hostile-"));
  const addresses = [];
  while (addresses.length < 3) addresses.push(`127.0.0.1:${await freePort()}`);
  const initialCluster = Object.fromEntries(addresses.map((address, at) => [at + 1, address]));
  const say = (): void => undefined;
  const error = (line: string, fields?: object): void => {
    bugs.push(`${line}: ${inspect(fields)}`);
  };
  const logger = { debug: say, info: say, warn: say, error };
  const small = { segmentBytes: 4 * 1024 * 1024, clusterSecret, ...times };
  engines = await Promise.all(
    addresses.map((_, at) => {
      const place = { dataDir: join(base, String(at)), nodeId: at + 1, initialCluster };
      return EmbeddedEngine.start({ ...small, ...place, logger });
    }),
  );
  await Promise.all(engines.map((engine) => engine.waitReady()));
  good = await GoodClient.start(addresses, times.requestTimeoutMs);
  await good.servedAgain();
});
afterAll(async () => {
  await good.stop();
  await Promise.all(engines.map((engine) => engine.close()));
  rmSync(base, { recursive: true });
});

/** Checks that all nodes are still running and serving. */
async function allLive(): Promise<void> {
  await good.servedAgain();
  expect(engines.map((engine) => engine.state)).toEqual(["running", "running", "running"]);
  const level = { consistency: "linearizable" } as const;
  for (const engine of engines) await engine.client().get("good", level);
}

/** Returns the leader, which handles most requests. */
function leader(): EmbeddedEngine {
  return engines.find((engine) => engine.localNode.status().role === "leader") ?? engines[0]!;
}

/** Returns a member's identity headers, signed with the cluster secret. */
function memberHeaders(id: number): Record<string, string> {
  const { clusterId, instanceId } = engines[id - 1]!.identity;
  const identity = { clusterId, instanceId, nodeId: nodeId(id), featureLevel: 12 };
  return { ...new PeerSecret(clusterSecret).sign(identityHeaders(identity), identity) };
}

/** Makes raw gRPC calls over one HTTP/2 session, and resolves with their status. */
class Caller {
  readonly #session: ClientHttp2Session;

  constructor(address: string) {
    this.#session = connectHttp2(`http://${address}`);
    this.#session.on("error", () => undefined);
  }

  call(path: string, message: Uint8Array, headers: Record<string, string> = {}): Promise<number> {
    return this.exchange(path, grpcFrame(message), headers);
  }

  /** Like `call`, but the body may hold any number of messages. */
  exchange(path: string, body: Uint8Array, headers: Record<string, string> = {}): Promise<number> {
    return new Promise((resolve) => {
      const call = this.#session.request({
        ":method": "POST",
        ":path": path,
        "content-type": "application/grpc",
        te: "trailers",
        "grpc-timeout": "100m",
        ...headers,
      });
      let found = -1;
      const look = (answer: Record<string, unknown>): void => {
        if (answer["grpc-status"] !== undefined) found = Number(answer["grpc-status"]);
      };
      call
        .on("response", look)
        .on("trailers", look)
        .on("error", () => undefined);
      call.once("close", () => resolve(found)).resume();
      call.end(body);
    });
  }

  close(): void {
    this.#session.destroy();
  }
}

/** Without users, any caller may remove a member. Such a request is valid, and stops that node. */
function removesMember(bytes: Uint8Array): boolean {
  const isMember = (id: number) => engines.some(({ identity }) => identity.nodeId === id);
  try {
    const change = fromBinary(cluster.ClusterConfChangeRequestSchema, bytes).change?.change;
    if (change?.case === "removeNode") return isMember(change.value.nodeId);
    return change?.case === "batchRemove" && change.value.nodeIds.some(isMember);
  } catch {
    // The bytes are malformed, which is what this test wants.
    return false;
  }
}

const UNKNOWN = 2;
const INTERNAL = 13;

describe.each([
  { who: "a client", headers: () => ({}) },
  { who: "an authenticated member", headers: () => memberHeaders(3) },
])("every method, called by $who with malformed requests", ({ headers }) => {
  it.each(EVERY_RPC.map((method) => ({ path: pathOf(method), method })))(
    "$path",
    async ({ path, method }) => {
      const { input } = method;
      const samples = Array.from({ length: 12 }, () =>
        toBinary(input, randomMessage(input, random, unusedAddress)),
      );
      const inputs = [
        ...samples,
        ...samples.map((sample) => mutated(sample, random, random.pick(samples))),
        ...samples.map((sample) => sample.subarray(0, random.below(sample.length + 1))),
        random.bytes(200),
        new Uint8Array(0),
      ].filter((bytes) => method.name !== "UpdateClusterConf" || !removesMember(bytes));
      const caller = new Caller(leader().address!);
      const found = await Promise.all(inputs.map((bytes) => caller.call(path, bytes, headers())));
      caller.close();
      expect(bugs).toEqual([]);
      // A request may be rejected or time out, but must never hit an internal error.
      expect(found.filter((status) => status === UNKNOWN || status === INTERNAL)).toEqual([]);
      await good.servedAgain();
    },
  );
});

describe("a watch stream that receives malformed requests during events", () => {
  it("either ends or continues without an internal error", async () => {
    const schema = kvService.WatchStreamRequestSchema;
    const all = { key: Buffer.from("a"), rangeEnd: Buffer.from("z") };
    const caller = new Caller(engines[1]!.address!);
    const calls = Array.from({ length: 40 }, () => {
      const requests = Array.from({ length: 1 + random.below(3) }, () => {
        const message = randomMessage(schema, random) as kvService.WatchStreamRequest;
        if (message.request.case === "create") {
          const startRevision = random.pick([0n, 0n, 1n, message.request.value.startRevision]);
          const id = random.pick([2n ** 64n - 1n, 2n ** 53n, message.request.value.id]);
          Object.assign(message.request.value, { ...all, startRevision, id });
        }
        const bytes = toBinary(schema, message);
        return grpcFrame(random.chance(0.2) ? mutated(bytes, random, bytes) : bytes);
      });
      return caller.exchange("/d_engine.kv.v1.KvService/Watch", Buffer.concat(requests));
    });
    const key = Buffer.from("good");
    const value = { id: 2n ** 64n - 1n, key };
    const large = create(schema, { request: { case: "create", value } });
    const path = "/d_engine.kv.v1.KvService/Watch";
    const ofLarge = caller.exchange(path, grpcFrame(toBinary(schema, large)));
    await good.servedAgain();
    const found = await Promise.all(calls);
    expect(await ofLarge).toBe(3); // the oversized id could not be echoed in an event
    caller.close();
    expect(bugs).toEqual([]);
    expect(found.filter((status) => status === UNKNOWN || status === INTERNAL)).toEqual([]);
    await allLive();
  });
});

describe("an authenticated member that sends impossible values", () => {
  const absurd = Number.MAX_SAFE_INTEGER;

  it("cannot push the cluster to a term that is too high to increment", async () => {
    const terms = () => engines.map((engine) => engine.localNode.status().term);
    const before = Math.max(...terms());
    const three = nodeId(3);
    const lastLog = { term: absurd as Term, index: absurd as LogIndex };
    const term = absurd as Term;
    const append: AppendEntries = {
      kind: "appendEntries",
      term,
      leaderId: three,
      prev: { term: 0 as Term, index: 0 as LogIndex },
      entries: [],
      leaderCommit: absurd as LogIndex,
      round: absurd,
    };
    const id = { nonce: absurd, sequence: absurd };
    const requests: [string, Uint8Array][] = [
      [
        PEER_PATHS.requestVote,
        encodeRequestVote(three, { kind: "requestVote", term, lastLog, leadershipTransfer: true }),
      ],
      [PEER_PATHS.preVote, encodePreVote(three, { kind: "preVote", term, lastLog })],
      [PEER_PATHS.timeoutNow, encodeTimeoutNow(three, { kind: "timeoutNow", term })],
      [PEER_PATHS.readIndex, encodeReadIndex(three, { kind: "readIndex", term, id })],
      [PEER_PATHS.appendEntries, encodeAppendEntriesRequest(append)],
    ];
    for (const engine of engines.slice(0, 2)) {
      const caller = new Caller(engine.address!);
      for (const [path, bytes] of requests) await caller.call(path, bytes, memberHeaders(3));
      caller.close();
    }
    await allLive();
    expect(Math.max(...terms())).toBeLessThan(before + 10);
  });

  it("cannot commit or overwrite entries with out-of-range indexes", async () => {
    const three = nodeId(3);
    const { term, commitIndex } = engines[0]!.localNode.status();
    const base = { kind: "appendEntries", term, leaderId: three, round: 1, entries: [] } as const;
    const at = (index: number) => ({ term, index: index as LogIndex });
    const appends: AppendEntries[] = [
      { ...base, prev: at(absurd), leaderCommit: absurd as LogIndex },
      { ...base, prev: at(commitIndex + 1_000_000), leaderCommit: absurd as LogIndex },
      { ...base, prev: { term: 0 as Term, index: 5 as LogIndex }, leaderCommit: 0 as LogIndex },
      { ...base, prev: { term, index: 0 as LogIndex }, leaderCommit: 0 as LogIndex },
    ];
    for (const engine of engines.slice(0, 2)) {
      const caller = new Caller(engine.address!);
      for (const append of appends) {
        await caller.call(
          PEER_PATHS.appendEntries,
          encodeAppendEntriesRequest(append),
          memberHeaders(3),
        );
      }
      caller.close();
    }
    await allLive();
  });

  it("is refused if its nonce or sequence number is too large to echo back", async () => {
    const schema = peer.ReadIndexRequestSchema;
    const largest = 2n ** 64n - 1n;
    for (const engine of engines.slice(0, 2)) {
      const term = BigInt(engine.localNode.status().term);
      const caller = new Caller(engine.address!);
      for (const numbers of [{ nonce: largest }, { sequence: largest }]) {
        const bytes = toBinary(schema, create(schema, { term, nodeId: 3, ...numbers }));
        expect(await caller.call(PEER_PATHS.readIndex, bytes, memberHeaders(3))).toBe(3);
      }
      caller.close();
    }
    await allLive();
  });

  it("cannot impersonate another member, and neither can a client", async () => {
    const caller = new Caller(engines[0]!.address!);
    const lastLog = { term: 1 as Term, index: 1 as LogIndex };
    const vote = {
      kind: "requestVote",
      term: 9_999 as Term,
      lastLog,
      leadershipTransfer: true,
    } as const;
    const asTwo = encodeRequestVote(nodeId(2), vote);
    const path = PEER_PATHS.requestVote;
    expect(await caller.call(path, asTwo, memberHeaders(3))).toBe(3); // INVALID_ARGUMENT
    expect(await caller.call(path, asTwo)).toBe(7); // PERMISSION_DENIED
    expect(
      await caller.call(path, asTwo, { ...memberHeaders(2), "x-d-engine-proof": "AAAA" }),
    ).toBe(7);
    caller.close();
    await allLive();
  });
});

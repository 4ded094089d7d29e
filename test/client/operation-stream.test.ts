// @group processes
import * as fc from "fast-check";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import {
  ENGINE_ERRORS,
  EngineError,
  type EngineErrorCode,
  isEngineError,
} from "../../src/base/errors.ts";
import { grpcPorts } from "../../src/client/connections/default-ports.ts";
import { NodeConnections } from "../../src/client/connections/node-connections.ts";
import {
  CONNECT_DEFAULTS,
  type Consistency,
  connect,
  type EngineClient,
  type RemoteClient,
} from "../../src/client/index.ts";
import type { TransportRequest } from "../../src/client/protocol/client-transport.ts";
import { MemberServices } from "../../src/member/node/services/member-services.ts";
import { GRPC_LIMITS } from "../../src/member/server/wire/limits.ts";
import { newPortMetrics } from "../../src/member/server/wire/port-metrics.ts";
import { nodeClock } from "../../src/store/storage/node/node-clock.ts";
import { client, cluster } from "../../src/wire/proto/index.ts";
import { freePort } from "../../tools/harness/index.ts";
import { startLibraryServer } from "../server/library-server.ts";
import { startTestServer, type TestServer } from "../server/test-server.ts";
import { type KvServer, startKvServer } from "./kv-server.ts";
import { TcpProxy } from "./tcp-proxy.ts";

describe("calls over an operation stream and unary calls", () => {
  const servers: KvServer[] = [];
  const clients: RemoteClient[] = [];

  beforeAll(async () => {
    for (const session of [true, false]) {
      const server = await startKvServer();
      servers.push(server);
      clients.push(await connect([server.address], { session }));
    }
  });

  afterAll(async () => {
    for (const client of clients) await client.close();
    for (const server of servers) await server[Symbol.asyncDispose]();
  });

  it("return the same results for any sequence of operations", async () => {
    await fc.assert(
      fc.property(fc.array(anyCall, { minLength: 1, maxLength: 15 }), async (calls) => {
        const [bySession, byItself] = clients as [RemoteClient, RemoteClient];
        for (const { run } of calls) {
          const [ours, theirs] = await Promise.all([ended(run(bySession)), ended(run(byItself))]);
          expect(ours).toEqual(theirs);
        }
      }),
      { numRuns: 30 },
    );
    const [ours, theirs] = servers.map(({ node }) => node.status().revision);
    expect(ours).toBe(theirs);
    expect(ours).toBeGreaterThan(10);
  });
});

describe("errors on operation streams and unary calls", () => {
  let test: TestServer;
  const transports: NodeConnections[] = [];

  beforeAll(async () => {
    test = await startTestServer();
    for (const session of [true, false]) {
      const ports = grpcPorts(CONNECT_DEFAULTS);
      transports.push(new NodeConnections({ ...CONNECT_DEFAULTS, session }, ports));
    }
  });

  afterAll(async () => {
    for (const transport of transports) await transport.close();
    await test[Symbol.asyncDispose]();
  });

  // Nodes never send these: the first is a startup error, and the others come from client-side
  // recipes.
  const unsent = ["DATA_DIR_LOCKED", "LOCK_LOST", "WAIT_TIMEOUT"];
  const codes = Object.keys(ENGINE_ERRORS).filter((code) => !unsent.includes(code));

  it.each(codes as EngineErrorCode[])("are identical for %s", async (code) => {
    const leader = { leaderId: 1, address: test.server.address } as never;
    for (const outcome of ["rejected", "unknown"] as const) {
      test.node.refusal = new EngineError(code, "because", { outcome, leader, retryAfterMs: 7 });
      const [ours, theirs] = await Promise.all(transports.map(refusalsOf));
      expect(ours).toEqual(theirs);
    }
  });

  it("have the same outcome for an unexpected exception", async () => {
    test.node.refusal = new Error("a bug") as EngineError;
    const [ours, theirs] = await Promise.all(transports.map(refusalsOf));
    expect(ours?.map(outcomeOf)).toEqual(theirs?.map(outcomeOf));
    expect(test.bugs.splice(0)).toHaveLength(6);
  });

  /** Returns the failures of a write, a read and a scan. */
  async function refusalsOf(transport: NodeConnections): Promise<readonly Refusal[]> {
    const requests: readonly TransportRequest[] = [
      { kind: "write", command: Uint8Array.of(0x12, 0x03, 0x0a, 0x01, 0x6b) },
      { kind: "read", keys: [Uint8Array.of(0x6b)], consistency: undefined },
      { kind: "scan", prefix: new Uint8Array(0), consistency: undefined },
    ];
    const calls = requests.map(async (request) => {
      const options = { timeoutMs: 10_000 };
      const answer = await transport.call(test.server.address, request, options);
      if (answer.kind === "answered") expect.fail("answered");
      const { message: _, cause: __, ...rest } = { cause: undefined, ...answer.failure };
      return { request: request.kind, ...rest };
    });
    return await Promise.all(calls);
  }

  type Refusal = { readonly request: string; readonly kind: string };

  /** Returns the outcome that the caller can assume for a failure. */
  function outcomeOf({ request, kind }: Refusal): string {
    return request === "write" && kind !== "unreachable" ? "unknown" : "rejected";
  }
});

describe("an operation stream", () => {
  it("applies writes in call order", async () => {
    await using server = await startKvServer();
    await using client = await connect([server.address]);
    const puts = Array.from({ length: 500 }, (_, at) => client.put("k", String(at)));
    const revisions = (await Promise.all(puts)).map(({ revision }) => revision);
    expect(revisions).toEqual(Array.from({ length: 500 }, (_, at) => at + 1));
    expect(await client.getString("k")).toBe("499");
  });

  it("batches the writes of one event-loop iteration into few log writes", async () => {
    await using server = await startKvServer();
    await using client = await connect([server.address]);
    await client.put("first", "");
    const before = server.node.status().lastLogIndex;
    const { batchesWritten } = server.node.driver.metrics();
    await Promise.all(Array.from({ length: 1_000 }, (_, at) => client.put(`k${at}`, "v")));
    expect(server.node.status().lastLogIndex - before).toBe(1_000);
    // Ideally one batch, but the network may split the message.
    expect(server.node.driver.metrics().batchesWritten - batchesWritten).toBeLessThan(20);
  });

  it("respects the node's flow-control window without losing calls", async () => {
    await using server = await startKvServer({ limits: { sessionOperationsMax: 3 } });
    await using client = await connect([server.address]);
    await Promise.all(Array.from({ length: 300 }, (_, at) => client.put(`k${at}`, "v")));
    expect((await client.scanPrefix("k")).entries).toHaveLength(300);
  });

  it("receives large results in chunks, up to answerBytesMax", async () => {
    await using server = await startKvServer();
    await using client = await connect([server.address], { answerBytesMax: 8_000_000 });
    const value = new Uint8Array(500_000).fill(7);
    await Promise.all(Array.from({ length: 12 }, (_, at) => client.put(`k${10 + at}`, value)));
    const { entries, revision } = await client.scanPrefix("k");
    expect(entries.map(({ key }) => Buffer.from(key).toString())).toEqual(
      Array.from({ length: 12 }, (_, at) => `k${10 + at}`),
    );
    expect(entries.every((entry) => Buffer.compare(entry.value, value) === 0)).toBe(true);
    expect(revision).toBe(12);
    const values = await client.getMulti(["k10", "x", "k21", "k10"]);
    expect(values.map((one) => one?.length)).toEqual([500_000, undefined, 500_000, 500_000]);
    const keys = Array.from({ length: 20 }, () => "k10");
    await expect(client.getMulti(keys)).rejects.toMatchObject({ code: "INVALID_REQUEST" });
  });
});

describe("1,000 writes on a connection that breaks", () => {
  it.each([{ after: 20_000 }, { after: 60_000 }, { after: 150_000 }])(
    "are each applied at most once and reported correctly when it is cut after $after bytes",
    async ({ after }) => {
      const listen = `127.0.0.1:${await freePort()}`;
      await using proxy = await TcpProxy.start(listen);
      await using _ = await startKvServer({ listen, advertise: proxy.address });
      await using client = await connect([proxy.address], { timeoutMs: 10_000 });
      proxy.onForward = (bytes) => {
        if (bytes < after) return;
        proxy.onForward = undefined;
        proxy.cut();
      };
      const names = Array.from({ length: 1_000 }, (_, at) => `k${String(at).padStart(4, "0")}`);
      // Use 50 sequential callers, so that some writes have completed when the connection breaks.
      const ends: End[] = [];
      const caller = async (first: number): Promise<void> => {
        for (let at = first; at < names.length; at += 50) {
          ends[at] = await ended(client.put(names[at] as string, "v".repeat(200)));
        }
      };
      await Promise.all(Array.from({ length: 50 }, (_, first) => caller(first)));
      expect(proxy.onForward).toBeUndefined();
      const { entries, revision } = await client.scanPrefix("k");
      // One revision per key proves that no put was applied twice.
      expect(revision).toBe(entries.length);
      const there = new Set(entries.map(({ key }) => Buffer.from(key).toString()));
      let unknown = 0;
      ends.forEach((end, at) => {
        if ("value" in end) expect(there).toContain(names[at]);
        else if (end.outcome === "rejected") expect(there).not.toContain(names[at]);
        else unknown += 1;
        expect("value" in end || end.code === "OUTCOME_UNKNOWN").toBe(true);
      });
      expect(unknown).toBeGreaterThan(0);
      expect(unknown).toBeLessThanOrEqual(50);
    },
  );
});

describe("a connection that silently drops all traffic", () => {
  it("is detected and replaced, and in-flight writes get an unknown outcome", async () => {
    const listen = `127.0.0.1:${await freePort()}`;
    await using proxy = await TcpProxy.start(listen);
    await using _ = await startKvServer({ listen, advertise: proxy.address });
    await using client = await connect([proxy.address], {
      silenceTimeoutMs: 300,
      timeoutMs: 20_000,
    });
    await client.put("k", "0");
    proxy.silence();
    const [put, get] = [ended(client.put("k", "1")), ended(client.getString("k"))];
    const since = performance.now();
    expect(await put).toEqual({ code: "OUTCOME_UNKNOWN", outcome: "unknown" });
    expect(performance.now() - since).toBeLessThan(5_000);
    // The read is retried on a new connection, since the old one stays silent.
    expect(await get).toEqual({ value: "0" });
    await client.put("k", "2");
    expect(await client.getString("k")).toBe("2");
  });
});

/** The services in the upstream d-engine API. */
const known = new Set<unknown>([client.RaftClientService, cluster.ClusterManagementService]);

describe("the fallback to unary calls", () => {
  it("is used with a node that lacks the operation stream service", async () => {
    await using server = await startKvServer();
    const metrics = newPortMetrics();
    const onBug = (): void => undefined;
    const { services } = new MemberServices({
      node: server.node,
      clock: nodeClock,
      limits: GRPC_LIMITS,
      ownAddress: (authority) => authority,
      onBug,
      watchMetrics: metrics,
    });
    const old = await startLibraryServer(
      services.filter(({ service }) => known.has(service)),
      { onBug },
    );
    await using client = await connect([old.address]);
    await Promise.all(Array.from({ length: 20 }, (_, at) => client.put(`k${at}`, "v")));
    expect((await client.scanPrefix("k")).entries).toHaveLength(20);
    await client.close();
    old.stop();
  });

  it("is used with a node that has reached its stream limit", async () => {
    await using server = await startKvServer({ limits: { sessionsMax: 1 } });
    await using first = await connect([server.address]);
    await first.put("k", "v");
    await using second = await connect([server.address]);
    expect(await second.getString("k")).toBe("v");
  });

  it("is forced by the option session: false", async () => {
    await using server = await startKvServer({ limits: { sessionOperationsMax: 0 } });
    await using client = await connect([server.address], { session: false });
    await client.put("k", "v");
    expect(await client.getString("k")).toBe("v");
    await expect(
      connect([server.address], { session: "no" as unknown as boolean }),
    ).rejects.toThrow(/session must be true or false/);
  });
});

it("a stopping node completes accepted writes, and the rest succeed on retry", async () => {
  const first = await startKvServer();
  await using client = await connect([first.address], { timeoutMs: 15_000 });
  await client.put("k", "v");
  const puts = Array.from({ length: 300 }, (_, at) => ended(client.put(`k${at}`, "v")));
  await new Promise((resolve) => setImmediate(resolve));
  await first.server.close();
  const { revision: stored, clusterId } = first.node.status();
  await first.node.driver.close();
  const second = await startKvServer({ listen: first.address, clusterId });
  const ends = await Promise.all(puts);
  // Each put was applied by the first node, or rejected there and applied by its replacement.
  expect(ends.filter((end) => "value" in end)).toHaveLength(300);
  expect(stored - 1 + second.node.status().revision).toBe(300);
  await client.close();
  await second[Symbol.asyncDispose]();
});

type End = { readonly value: unknown } | { readonly code: string; readonly outcome: string };

/** Returns a call's result or error in a form that can be compared between clients. */
async function ended(call: Promise<unknown>): Promise<End> {
  try {
    return { value: await call };
  } catch (error) {
    if (!isEngineError(error)) throw error;
    return { code: error.code, outcome: error.outcome };
  }
}

interface AnyCall {
  /** Describes the call in failure reports. */
  readonly what: unknown;
  run(client: EngineClient): Promise<unknown>;
}

const key = fc.oneof(
  { weight: 12, arbitrary: fc.constantFrom("a", "b", "ab", "ba", "\u00e9") },
  { weight: 1, arbitrary: fc.constantFrom("", "k".repeat(4_097)) },
);
const value = fc.oneof(
  { weight: 12, arbitrary: fc.constantFrom("", "1", "2", "v".repeat(300)) },
  { weight: 1, arbitrary: fc.constant("v".repeat(1_100_000)) },
);
const consistency = fc.constantFrom<Consistency | undefined>(
  undefined,
  "linearizable",
  "lease",
  "eventual",
);

const anyCall: fc.Arbitrary<AnyCall> = fc.oneof(
  fc.tuple(key, value).map(([k, v]) => ({
    what: ["put", k.slice(0, 9), v.length],
    run: (client: EngineClient) => client.put(k, v),
  })),
  fc.tuple(key, fc.integer({ min: 60_000, max: 65_000 })).map(([k, ttlMs]) => ({
    what: ["put with a TTL", k.slice(0, 9), ttlMs],
    run: (client: EngineClient) => client.put(k, "v", { ttlMs }),
  })),
  key.map((k) => ({
    what: ["delete", k.slice(0, 9)],
    run: (client: EngineClient) => client.delete(k),
  })),
  fc.tuple(key, fc.option(value, { nil: undefined }), value).map(([k, expected, v]) => ({
    what: ["compareAndSwap", k.slice(0, 9), expected?.length, v.length],
    run: (client: EngineClient) => client.compareAndSwap(k, expected, v),
  })),
  fc.tuple(fc.array(key, { maxLength: 5 }), consistency).map(([keys, level]) => ({
    what: ["getMulti", keys.map((k) => k.slice(0, 9)), level],
    run: (client: EngineClient) => client.getMulti(keys, level && { consistency: level }),
  })),
  fc.tuple(key, consistency).map(([prefix, level]) => ({
    what: ["scanPrefix", prefix.slice(0, 9), level],
    run: (client: EngineClient) => client.scanPrefix(prefix, level && { consistency: level }),
  })),
);

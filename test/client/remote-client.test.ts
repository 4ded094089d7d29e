// @group processes
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { EngineError } from "../../src/base/errors.ts";
import { nodeId } from "../../src/base/ids.ts";
import {
  connect,
  type EngineClient,
  probeEndpoints,
  type RemoteClient,
} from "../../src/client/index.ts";
import { type GrpcServer, startGrpcServer } from "../../src/member/server/services/grpc-server.ts";
import { freePort } from "../../tools/harness/index.ts";
import { MapNode, type SharedState, sharedState } from "../server/map-node.ts";
import { TcpProxy } from "./tcp-proxy.ts";

interface Cluster extends AsyncDisposable {
  readonly addresses: readonly string[];
  readonly nodes: readonly MapNode[];
  readonly shared: SharedState;
  stop(index: number): Promise<void>;
  restart(index: number): Promise<void>;
}

let cluster: Cluster;
let client: RemoteClient;
beforeEach(async () => {
  cluster = await startCluster(3);
  client = await connect(cluster.addresses, { timeoutMs: 4_000 });
});
afterEach(async () => {
  await client.close();
  await cluster[Symbol.asyncDispose]();
});

describe("key-value operations", () => {
  it("perform put, get, delete and compare-and-swap as documented", async () => {
    expect(await client.put("k", "v")).toEqual({ revision: 1 });
    expect(await client.getString("k")).toBe("v");
    expect(await client.compareAndSwap("k", undefined, "w")).toBe(false);
    expect(await client.compareAndSwap("k", "v", "w")).toBe(true);
    expect(await client.delete("k")).toBe(true);
    expect(await client.delete("k")).toBe(false);
    expect(await client.get("k")).toBeUndefined();
  });

  it("distinguish an empty value from a missing key", async () => {
    await client.put("k", "");
    expect(await client.get("k")).toEqual(new Uint8Array(0));
    expect(await client.compareAndSwap("k", undefined, "x")).toBe(false);
    expect(await client.compareAndSwap("k", "", "")).toBe(true);
    expect(await client.compareAndSwap("new", "", "x")).toBe(false);
    expect(await client.compareAndSwap("new", undefined, "")).toBe(true);
  });

  it("return getMulti values in request order, including duplicates and missing keys", async () => {
    await client.put("a", "1");
    await client.put("b", "2");
    const values = await client.getMulti(["b", "x", "a", "b"]);
    expect(values.map((value) => value && Buffer.from(value).toString())).toEqual([
      "2",
      undefined,
      "1",
      "2",
    ]);
    expect(await client.getMulti([])).toEqual([]);
  });

  it("accept arbitrary bytes and copy their arguments", async () => {
    const key = Uint8Array.of(0, 255, 128);
    const value = Uint8Array.from({ length: 70_000 }, (_, at) => at % 251);
    const sent = value.slice();
    const put = client.put(key, sent);
    sent.fill(0);
    await put;
    expect(await client.get(key)).toEqual(value);
  });

  it("read the requested key even if the caller modifies the key's bytes afterwards", async () => {
    await client.put("k", "v");
    const key = Buffer.from("k");
    const get = client.get(key);
    key.fill(0);
    expect(await get).toEqual(Uint8Array.of(0x76));
  });

  it("scan a prefix in key order and return the revision", async () => {
    for (const key of ["b/2", "a/1", "b/1"]) await client.put(key, key);
    const { entries, revision } = await client.scanPrefix("b/");
    expect(entries.map(({ key }) => Buffer.from(key).toString())).toEqual(["b/1", "b/2"]);
    expect(revision).toBe(3);
  });

  it("list the members with their roles, and the leader", async () => {
    expect(await client.getLeaderId()).toBe(1);
    expect(await client.listMembers()).toEqual([
      { id: 1, address: cluster.addresses[0], status: "active", role: "leader" },
      { id: 2, address: cluster.addresses[1], status: "active", role: "follower" },
      { id: 3, address: cluster.addresses[2], status: "active", role: "follower" },
    ]);
  });

  it.each<{ name: string; read: (of: EngineClient) => Promise<unknown>; level: string }>([
    { name: "getLinearizable", read: (of) => of.getLinearizable("k"), level: "linearizable" },
    { name: "getLease", read: (of) => of.getLease("k"), level: "lease" },
    { name: "getEventual", read: (of) => of.getEventual("k"), level: "eventual" },
    {
      name: "scan",
      read: (of) => of.scanPrefix("", { consistency: "eventual" }),
      level: "eventual",
    },
  ])("request the matching consistency level for $name", async ({ read, level }) => {
    await read(client);
    const seen = cluster.nodes.flatMap((node) => node.seen);
    expect(seen.map(({ options }) => options.consistency)).toEqual([level]);
  });

  it("let the server choose the consistency level if none is given", async () => {
    await client.get("k");
    expect(cluster.nodes[0]?.seen[0]?.options.consistency).toBeUndefined();
  });

  it("reject invalid options without sending anything", async () => {
    await expect(client.put("k", "v", { ttlMs: 0.5 })).rejects.toMatchObject({
      code: "INVALID_REQUEST",
    });
    await expect(client.get("k", { timeoutMs: 0 })).rejects.toThrow(/timeoutMs/);
    await expect(client.get("k", { consistency: "strong" as "lease" })).rejects.toThrow(/strong/);
    expect(cluster.nodes.flatMap((node) => node.seen)).toEqual([]);
  });
});

describe("a client during leader changes", () => {
  it("follows the leader hint from a former leader", async () => {
    cluster.shared.leaderId = nodeId(3);
    await client.put("k", "v");
    expect(cluster.nodes[2]?.seen).toHaveLength(1);
    await client.put("k", "w");
    expect(cluster.nodes[0]?.seen).toHaveLength(1);
  });

  it("finds the new leader if the old one stops while the client is idle", async () => {
    await client.put("k", "v");
    await cluster.stop(0);
    cluster.shared.leaderId = nodeId(2);
    await client.put("k", "w");
    expect(await client.getString("k")).toBe("w");
  });

  it("retries within the deadline while there is no leader", async () => {
    cluster.shared.leaderId = undefined;
    const put = client.put("k", "v");
    await expect.poll(() => cluster.nodes[0]?.seen.length).toBeGreaterThan(1);
    cluster.shared.leaderId = nodeId(2);
    expect(await put).toEqual({ revision: 1 });
  });

  it("fails with the last error when the deadline passes", async () => {
    cluster.shared.leaderId = undefined;
    await expect(client.put("k", "v", { timeoutMs: 300 })).rejects.toMatchObject({
      code: "NOT_LEADER",
      outcome: "rejected",
      message: expect.stringMatching(/attempt \d+, within 300 ms/),
    });
  });

  it("reconnects to a restarted node", async () => {
    await Promise.all([cluster.stop(0), cluster.stop(1), cluster.stop(2)]);
    const put = client.put("k", "v", { timeoutMs: 10_000 });
    await cluster.restart(0);
    expect(await put).toEqual({ revision: 1 });
  });
});

describe("a client whose calls fail", () => {
  it("retries a read on another node if the first does not respond", async () => {
    await client.put("k", "v");
    for (const node of cluster.nodes) node.hangs = node === cluster.nodes[0];
    cluster.shared.leaderId = nodeId(2);
    expect(await client.getString("k", { timeoutMs: 1_000 })).toBe("v");
  });

  it("reports an unknown outcome for a timed-out write and does not resend it", async () => {
    const leader = cluster.nodes[0] as MapNode;
    leader.hangs = true;
    await expect(client.put("k", "v", { timeoutMs: 200 })).rejects.toMatchObject({
      code: "OUTCOME_UNKNOWN",
      outcome: "unknown",
    });
    expect(cluster.nodes.flatMap((node) => node.seen)).toHaveLength(1);
  });

  it("reports an unknown outcome if the connection breaks during a write", async () => {
    const leader = cluster.nodes[0] as MapNode;
    leader.hangs = true;
    const put = client.put("k", "v");
    await expect.poll(() => leader.seen.length).toBe(1);
    const [result] = await Promise.allSettled([put, cluster.stop(0)]);
    expect(result).toMatchObject({ status: "rejected", reason: { code: "OUTCOME_UNKNOWN" } });
    expect(cluster.nodes.flatMap((node) => node.seen)).toHaveLength(1);
  });

  it("passes through OUTCOME_UNKNOWN from the server", async () => {
    (cluster.nodes[0] as MapNode).refusal = new EngineError("OUTCOME_UNKNOWN", "deposed");
    await expect(client.put("k", "v")).rejects.toMatchObject({ code: "OUTCOME_UNKNOWN" });
    expect(cluster.nodes.flatMap((node) => node.seen)).toHaveLength(1);
  });

  it.each(["INVALID_REQUEST", "DISK_FULL", "DATA_CORRUPTION"] as const)(
    "passes through %s with its message and outcome for writes, reads and scans",
    async (code) => {
      (cluster.nodes[0] as MapNode).refusal = new EngineError(code, `because of ${code}`);
      const expected = {
        code,
        outcome: "rejected",
        message: expect.stringContaining(`of ${code}`),
      };
      await expect(client.put("k", "v")).rejects.toMatchObject(expected);
      await expect(client.get("k")).rejects.toMatchObject(expected);
      await expect(client.scanPrefix("k")).rejects.toMatchObject(expected);
    },
  );

  it("retries after RATE_LIMITED", async () => {
    const leader = cluster.nodes[0] as MapNode;
    leader.refusal = new EngineError("RATE_LIMITED", "full", { retryAfterMs: 30 });
    const put = client.put("k", "v");
    await expect.poll(() => leader.seen.length).toBeGreaterThan(1);
    leader.refusal = undefined;
    expect(await put).toEqual({ revision: 1 });
  });

  it("rejects an oversized message with INVALID_REQUEST and a definite outcome", async () => {
    await expect(client.put("k", new Uint8Array(5 * 1024 * 1024))).rejects.toMatchObject({
      code: "INVALID_REQUEST",
      outcome: "rejected",
    });
  });
});

describe("aborting a call", () => {
  it("rejects the call with the signal's reason and cancels it on the node", async () => {
    const leader = cluster.nodes[0] as MapNode;
    leader.hangs = true;
    const reason = new Error("changed my mind");
    const abort = new AbortController();
    const get = client.get("k", { signal: abort.signal });
    await expect.poll(() => leader.seen.length).toBe(1);
    abort.abort(reason);
    await expect(get).rejects.toBe(reason);
    await expect.poll(() => leader.seen[0]?.options.signal?.aborted).toBe(true);
  });

  it("interrupts a backoff, and rejects a call immediately if the abort came first", async () => {
    cluster.shared.leaderId = undefined;
    const abort = new AbortController();
    const put = client.put("k", "v", { signal: abort.signal });
    await expect.poll(() => cluster.nodes[0]?.seen.length).toBeGreaterThan(0);
    abort.abort();
    await expect(put).rejects.toMatchObject({ name: "AbortError" });
    await expect(client.get("k", { signal: abort.signal })).rejects.toMatchObject({
      name: "AbortError",
    });
  });
});

describe("connect", () => {
  it("needs only one working endpoint and discovers the other nodes", async () => {
    const dead = `127.0.0.1:${await freePort()}`;
    await using found = await connect([dead, `http://${cluster.addresses[2]}`]);
    await found.put("k", "v");
    expect(cluster.nodes[0]?.seen).toHaveLength(1);
  });

  it("waits for a ready leader", async () => {
    (cluster.nodes[0] as MapNode).ready = false;
    const connecting = connect([cluster.addresses[0] as string]);
    (cluster.nodes[0] as MapNode).ready = true;
    await using late = await connecting;
    expect(await late.getLeaderId()).toBe(1);
  });

  it("lists each endpoint's failure when no leader is found", async () => {
    const dead = `127.0.0.1:${await freePort()}`;
    cluster.shared.leaderId = undefined;
    await expect(
      connect([dead, cluster.addresses[1] as string], { readyTimeoutMs: 2_000 }),
    ).rejects.toMatchObject({
      code: "CLUSTER_UNAVAILABLE",
      message: expect.stringMatching(
        `${dead}: no connection.*${cluster.addresses[1]}: reachable, but`,
      ),
    });
  });

  it("fails if the reported leader is unreachable", async () => {
    await cluster.stop(0);
    await expect(
      connect([cluster.addresses[1] as string], { readyTimeoutMs: 2_000 }),
    ).rejects.toMatchObject({
      message: expect.stringMatching(/reports a leader, but .*no connection/),
    });
  });

  it.each([
    { endpoints: [], options: {}, code: "INVALID_ADDRESS" },
    { endpoints: ["nonsense"], options: {}, code: "INVALID_ADDRESS" },
    {
      endpoints: ["h:1"],
      options: { timeoutMs: -1, callsInFlightMax: 0 },
      code: "INVALID_REQUEST",
    },
  ])(
    "rejects the endpoints $endpoints with the options $options",
    async ({ endpoints, options, code }) => {
      await expect(connect(endpoints, options)).rejects.toMatchObject({ code });
    },
  );

  it("can be aborted", async () => {
    const signal = AbortSignal.abort(new Error("never mind"));
    await expect(connect(cluster.addresses, { signal })).rejects.toThrow("never mind");
  });
});

describe("probeEndpoints", () => {
  it("returns each node's view of the cluster, even when there is no leader", async () => {
    const dead = `127.0.0.1:${await freePort()}`;
    cluster.shared.leaderId = undefined;
    const [first, second] = await probeEndpoints([cluster.addresses[1] as string, dead]);
    expect(first).toMatchObject({ kind: "answered", view: { leaderId: undefined } });
    expect(second).toEqual({
      kind: "failed",
      endpoint: dead,
      reason: `${dead}: no connection: connection refused; nothing is listening there`,
    });
  });

  it("allows the full timeout for a slow connection", async () => {
    await using slow = await TcpProxy.start(cluster.addresses[0] as string);
    slow.acceptDelayMs = 700; // longer than the default connect timeout
    const [only] = await probeEndpoints([slow.address], { timeoutMs: 30_000 });
    expect(only).toMatchObject({ kind: "answered" });
  });
});

describe("close", () => {
  it("lets in-flight calls finish and rejects new ones", async () => {
    const put = client.put("k", "v");
    const closing = client.close();
    await expect(client.get("k")).rejects.toMatchObject({ code: "CLOSED" });
    expect(await put).toEqual({ revision: 1 });
    await closing;
    await client.close();
    await expect(client.refresh()).rejects.toMatchObject({ code: "CLOSED" });
  });

  it("is called at the end of an `await using` scope", async () => {
    let escaped: EngineClient;
    {
      await using scoped = await connect(cluster.addresses);
      escaped = scoped;
    }
    await expect(escaped.get("k")).rejects.toMatchObject({ code: "CLOSED" });
  });
});

it("rejects calls beyond callsInFlightMax and names the option", async () => {
  await using small = await connect(cluster.addresses, { callsInFlightMax: 1 });
  const first = small.put("k", "v");
  await expect(small.put("k", "w")).rejects.toMatchObject({
    code: "RATE_LIMITED",
    message: expect.stringMatching(/callsInFlightMax/),
  });
  await first;
});

async function startCluster(size: number): Promise<Cluster> {
  const addresses: string[] = [];
  while (addresses.length < size) addresses.push(`127.0.0.1:${await freePort()}`);
  const shared = sharedState(addresses);
  const nodes = addresses.map((_, at) => new MapNode(at + 1, shared));
  const start = (at: number): Promise<GrpcServer> =>
    startGrpcServer({
      node: nodes[at] as MapNode,
      listen: addresses[at] as string,
      drainTimeoutMs: 100,
    });
  const servers = await Promise.all(nodes.map((_, at) => start(at)));
  return {
    addresses,
    nodes,
    shared,
    stop: async (at) => await servers[at]?.close(),
    restart: async (at) => {
      servers[at] = await start(at);
    },
    async [Symbol.asyncDispose]() {
      await Promise.all(servers.map((server) => server.close()));
    },
  };
}

// @group processes
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { isEngineError } from "../../src/base/errors.ts";
import { connect, type RemoteClient, type WatchEvent } from "../../src/client/index.ts";
import { Slab } from "../../src/wire/codec/slab.ts";
import { encodeDelete } from "../../src/wire/codec/write-command-encoder.ts";
import { withSession } from "../../src/wire/codec/write-marks.ts";
import { type ContractServer, startContractServer } from "../server/contract-server.ts";
import { type KvServer, startKvServer } from "./kv-server.ts";

let kv: KvServer;
let server: ContractServer;
let client: RemoteClient;
beforeEach(async () => {
  kv = await startKvServer();
  server = await startContractServer(kv.node);
  client = await connect([server.address], { timeoutMs: 5_000 });
});
afterEach(async () => {
  await client.close();
  await server[Symbol.asyncDispose]();
  await kv[Symbol.asyncDispose]();
});

const caught = (promise: Promise<unknown>): Promise<unknown> =>
  promise.then(
    (value) => ({ resolved: value }),
    (error: unknown) => error,
  );

describe("a client of a server that implements only the upstream d-engine API", () => {
  it("reads and writes, leaving fields undefined if the server does not report them", async () => {
    expect(await client.delete("k")).toBeUndefined();
    expect(await client.put("k", "1")).toEqual({ revision: undefined });
    expect(await client.compareAndSwap("k", "1", "2")).toBe(true);
    expect(await client.compareAndSwap("k", "1", "3")).toBe(false);
    expect(await client.getMulti(["x", "k"])).toEqual([undefined, Uint8Array.of(0x32)]);
    expect(await client.delete("k")).toBeUndefined();
    expect(await client.get("k")).toBeUndefined();
    expect(await client.getLeaderId()).toBe(1);
    expect(await client.listMembers()).toMatchObject([{ id: 1, status: "active" }]);
  });

  it("fails unsupported operations with UNIMPLEMENTED without sending them", async () => {
    const condition = { key: "k", exists: false } as const;
    const calls: Record<string, () => Promise<unknown>> = {
      txn: () => client.txn().if(condition).then({ kind: "put", key: "k", value: "v" }).commit(),
      deleteRange: () => client.deleteRange({ prefix: "k" }),
      compact: () => client.compact(1),
      grantLease: () => client.grantLease(5_000),
      putWithLease: () => client.put("k", "v", { lease: 5 }),
      keepLease: () => client.put("k", "v", { keepLease: true }),
      openSession: () => client.openSession(),
      writeInSession: () => client.carry(writeOfSession()),
      range: () => client.range({ prefix: "k" }),
      leases: () => client.leases(),
    };
    for (const [name, call] of Object.entries(calls)) {
      const error = await caught(call());
      expect(error, name).toMatchObject({ code: "UNIMPLEMENTED", outcome: "rejected" });
      expect(String(error), name).toContain(
        `${server.address} implements only the upstream d-engine API, like the Rust ` +
          "server, and does not support transactions, ranges, leases, sessions or locks; the " +
          "request had no effect",
      );
    }
    expect(server.calls).not.toContain("HandleClientWrite");
  });

  it("sends a linearizable read before a linearizable scan", async () => {
    await client.put("a/1", "v");
    server.calls.length = 0;
    await client.scanPrefix("a/");
    await client.scanPrefix("a/", { consistency: "eventual" });
    expect(server.calls).toEqual(["HandleClientScan", "HandleClientScan"]);
    server.calls.length = 0;
    const scan = await client.scanPrefix("a/", { consistency: "linearizable" });
    expect(scan.entries).toHaveLength(1);
    expect(server.calls).toEqual(["HandleClientRead", "HandleClientScan"]);
  });
});

describe("this project's server with operation streams disabled", () => {
  it("is recognized as supporting all features, even before the first write", async () => {
    await using own = await connect([kv.address], { session: false });
    expect(await own.delete("k")).toBe(false);
    const lease = await own.grantLease(60_000);
    expect(await own.put("k", "v", { lease })).toEqual({ revision: 1 });
    expect(await own.delete("k")).toBe(true);
  });
});

describe("watches on a server that implements only the upstream d-engine API", () => {
  it("report each new change to a key, with the fields that the server provides", async () => {
    await client.put("k", "0");
    server.calls.length = 0;
    const watch = client.watch("k", { previous: true });
    expect(await watch.ready()).toBe(1);
    // Once the watch is registered, the client gets the start revision from a confirmed leader.
    expect(server.calls).toEqual(["Watch", "HandleClientRead", "HandleClientScan"]);
    await client.put("other", "v");
    await client.put("k", "1");
    await client.delete("k");
    expect(await watch.next()).toEqual({
      done: false,
      value: { revision: 3, events: [{ kind: "put", revision: 3, ...record("1", "0", 3) }] },
    });
    const key = Uint8Array.of(0x6b);
    const { previous } = record("", "1", 4);
    expect(await watch.next()).toEqual({
      done: false,
      value: { revision: 4, events: [{ kind: "delete", revision: 4, key, previous }] },
    });
    await watch.return?.();
  });

  it("filter by prefix, all keys, or event kind", async () => {
    const below = client.watch({ prefix: "/a/" });
    const all = client.watch({ prefix: "" }, { only: "delete" });
    await Promise.all([below.ready(), all.ready()]);
    await client.put("/b/1", "v");
    await client.put("/a/1", "v");
    await client.delete("/b/1");
    await client.delete("/a/1");
    expect(await take(below, 2)).toEqual(["put /a/1", "delete /a/1"]);
    expect(await take(all, 2)).toEqual(["delete /b/1", "delete /a/1"]);
  });

  it("fail with UNIMPLEMENTED for a past revision or a range", async () => {
    const earlier = await caught(client.watch("k", { fromRevision: 1 }).ready());
    expect(earlier).toMatchObject({ code: "UNIMPLEMENTED" });
    expect(String(earlier)).toContain(
      "does not support watches from a past revision (fromRevision)",
    );
    const range = await caught(client.watch({ start: "a", end: "c" }).ready());
    expect(range).toMatchObject({ code: "UNIMPLEMENTED" });
    expect(String(range)).toContain("use a key or a prefix");
  });

  it("resume after a disconnect if nothing was written meanwhile", async () => {
    const watch = client.watch("k");
    await watch.ready();
    await client.put("k", "1");
    expect(await take(watch, 1)).toEqual(["put k"]);
    await restart();
    await untilWatched();
    await client.put("k", "2");
    expect(await take(watch, 1)).toEqual(["put k"]);
  });

  it("fail with COMPACTED if something was written during a disconnect", async () => {
    const watch = client.watch("k");
    await watch.ready();
    server.stop();
    await using own = await connect([kv.address]);
    await own.put("other", "v");
    server = await startContractServer(kv.node, server.address);
    const error = await caught(watch.next());
    expect(isEngineError(error, "COMPACTED")).toBe(true);
    expect(String(error)).toContain("writes after revision 0 may have been missed");
  });
});

/** Returns a session write, which a server can deduplicate only if it reads `SessionMark`. */
function writeOfSession(): Uint8Array {
  const slab = new Slab();
  const mark = { id: 5, sequence: 1, acknowledged: 0 };
  return withSession(slab, encodeDelete(slab, Uint8Array.of(0x6b)), mark);
}

async function restart(): Promise<void> {
  server.stop();
  server = await startContractServer(kv.node, server.address);
}

/** Waits for the scan that determines where the watch resumes. */
async function untilWatched(): Promise<void> {
  await expect.poll(() => server.calls, { timeout: 10_000 }).toContain("HandleClientScan");
}

async function take(watch: AsyncIterator<{ events: readonly WatchEvent[] }>, count: number) {
  const seen: string[] = [];
  while (seen.length < count) {
    const { value } = await watch.next();
    for (const event of value?.events ?? []) {
      const { key } = event.kind === "put" ? event.record : event;
      seen.push(`${event.kind} ${Buffer.from(key)}`);
    }
  }
  return seen;
}

function record(value: string, before: string, modRevision: number) {
  const key = Uint8Array.of(0x6b);
  const said = { key, createRevision: undefined, version: undefined, lease: 0 };
  return {
    record: { ...said, value: new Uint8Array(Buffer.from(value)), modRevision },
    previous: { ...said, value: new Uint8Array(Buffer.from(before)), modRevision: undefined },
  };
}

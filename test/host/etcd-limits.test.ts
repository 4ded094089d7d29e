// @group processes
import { once } from "node:events";
import { connect } from "node:http2";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { nodeChannel } from "../../src/client/connections/default-ports.ts";
import { withEtcdDefaults } from "../../src/host/etcd-limits.ts";
import { EmbeddedEngine, type EngineConfig } from "../../src/index.ts";
import { callCapacity } from "../../src/member/server/wire/call-memory.ts";
import {
  KV,
  Lease,
  type RangeRequestSchema,
  type RangeResponse,
  RangeRequest_SortOrder as SortOrder,
  RangeRequest_SortTarget as SortTarget,
  type TxnRequestSchema,
} from "../../src/wire/proto/etcd.ts";
import { create, fromBinary, type MessageInitShape, toBinary } from "../../src/wire/proto/index.ts";
import { callStatusName } from "../../src/wire/rpc/call-status.ts";
import type { CallEnd } from "../../src/wire/rpc/call-types.ts";
import { freePort } from "../../tools/harness/index.ts";
import { EtcdChannel } from "../etcd/etcd-channel.ts";

type Txn = MessageInitShape<typeof TxnRequestSchema>;
type Range = MessageInitShape<typeof RangeRequestSchema>;

const MIB = 1024 * 1024;
const bytes = (text: string) => Buffer.from(text);
const all = { key: bytes("k/"), rangeEnd: bytes("k0") };
const keyAt = (at: number) => `k/${String(at).padStart(6, "0")}`;
const keysOf = (kvs: RangeResponse["kvs"]) => kvs.map(({ key }) => Buffer.from(key).toString());
const keysUpTo = (count: number) => Array.from({ length: count }, (_, at) => keyAt(at));

function puts(keys: readonly string[], value = "", lease = 0n): Txn {
  const put = (key: string) => ({ key: bytes(key), value: bytes(value), lease });
  return { success: keys.map((key) => ({ request: { case: "requestPut", value: put(key) } })) };
}

function answerOf<Answer>(result: { answer: Answer } | { text: string }): Answer {
  if ("answer" in result) return result.answer;
  throw new Error(result.text);
}

async function start(config: Partial<EngineConfig> = {}) {
  const listen = `127.0.0.1:${await freePort()}`;
  const requestTimeoutMs = 60_000;
  const engine = await EmbeddedEngine.startInMemory({
    listen,
    etcd: true,
    requestTimeoutMs,
    ...config,
  });
  const channel = nodeChannel(listen, { answerBytesMax: -1 });
  const etcd = new EtcdChannel(channel);
  const post = (path: string, body: object) =>
    fetch(`http://${listen}/v3/${path}`, { method: "POST", body: JSON.stringify(body) });
  const stream = (request: Range) => {
    const { input, output } = KV.method.rangeStream;
    const parts: RangeResponse[] = [];
    return new Promise<{ parts: RangeResponse[]; end: CallEnd }>((resolve) => {
      const call = channel.open(
        { path: "/etcdserverpb.KV/RangeStream" },
        {
          received: (part) => parts.push(fromBinary(output, Uint8Array.from(part)).rangeResponse!),
          ended: (end) => resolve({ parts, end }),
        },
      );
      call.send(toBinary(input, create(input, request)));
      call.end();
    });
  };
  const fill = async (count: number, value = "") => {
    const client = engine.client();
    const keys = keysUpTo(count);
    for (let at = 0; at < count; at += 500) {
      await Promise.all(keys.slice(at, at + 500).map((key) => client.put(key, value)));
    }
  };
  const close = async () => {
    channel.close();
    await engine.close();
  };
  return { engine, etcd, post, stream, fill, [Symbol.asyncDispose]: close };
}

describe("a range that is too large to build at once", () => {
  const [count, value] = [3_000, "v".repeat(2_000)];
  let node: Awaited<ReturnType<typeof start>>;
  let filled: bigint;
  const range = async (request: Range) => answerOf(await node.etcd.ask(KV.method.range, request));

  beforeAll(async () => {
    node = await start();
    await node.fill(count, value);
    filled =
      answerOf(await node.etcd.ask(KV.method.put, { key: bytes("other") })).header!.revision - 1n;
  });
  afterAll(() => node[Symbol.asyncDispose]());

  it.each<[string, () => Range, string[], boolean]>([
    ["in key order", () => ({}), keysUpTo(count), false],
    ["at a past revision", () => ({ revision: filled }), keysUpTo(count), false],
    ["up to a limit", () => ({ limit: 2_999n }), keysUpTo(count - 1), true],
    ["with a limit that fits", () => ({ limit: 3_000n }), keysUpTo(count), false],
    ["backward", () => ({ sortOrder: SortOrder.DESCEND }), keysUpTo(count).reverse(), false],
    ["filtered", () => ({ maxModRevision: filled - 10n }), keysUpTo(count - 10), false],
    [
      "newest first",
      () => ({ sortTarget: SortTarget.MOD, sortOrder: SortOrder.DESCEND }),
      keysUpTo(count).reverse(),
      false,
    ],
  ])("is answered in full: %s", async (_, options, keys, more) => {
    const answer = await range({ ...all, ...options() });
    expect(keysOf(answer.kvs)).toEqual(keys);
    expect(answer).toMatchObject({ count: BigInt(count), more });
    expect(answer.kvs.every((pair) => pair.value.length === value.length)).toBe(true);
  });

  it("is answered in full inside a transaction", async () => {
    const read = { request: { case: "requestRange", value: all } } as const;
    const { responses } = answerOf(await node.etcd.ask(KV.method.txn, { success: [read, read] }));
    const found = responses.map(({ response }) => keysOf((response.value as RangeResponse).kvs));
    expect(found).toEqual([keysUpTo(count), keysUpTo(count)]);
  });

  it("is streamed in messages that merge into the response of Range", async () => {
    const { parts, end } = await node.stream({ ...all, limit: 2_500n });
    expect(callStatusName(end.code)).toBe("OK");
    expect(parts.length).toBeGreaterThan(10);
    expect(parts.slice(0, -1).filter((part) => part.header || part.more || part.count)).toEqual([]);
    const { kvs, ...whole } = await range({ ...all, limit: 2_500n });
    expect(parts.at(-1)).toMatchObject(whole);
    expect(keysOf(parts.flatMap((part) => part.kvs))).toEqual(keysOf(kvs));
  });

  it.each<[Range, string]>([
    [{}, "etcdserver: key is not provided"],
    [{ ...all, revision: 1_000_000n }, "etcdserver: mvcc: required revision is a future revision"],
    [{ ...all, sortOrder: SortOrder.DESCEND }, "RangeStream does not support custom sort orders"],
    [{ ...all, minModRevision: 2n }, "RangeStream does not support revision filters"],
  ])("is not streamed if etcd would refuse it (%#)", async (request, details) => {
    expect(await node.stream(request)).toMatchObject({ parts: [], end: { details } });
  });
});

it("sends a page of more than 64 MiB from one revision, while its keys are deleted and compacted", async () => {
  await using node = await start();
  await node.fill(70, "v".repeat(1_000_000));
  // The body is far larger than the socket's buffers, so most of it has not been encoded yet.
  const response = await node.post("kv/range", { key: "ay8=", range_end: "azA=", limit: 10_000 });
  const { revision } = answerOf(await node.etcd.ask(KV.method.deleteRange, all)).header!;
  answerOf(await node.etcd.ask(KV.method.compact, { revision }));
  const page = (await response.json()) as { count: string; kvs: { value: string }[] };
  expect(page.count).toBe("70");
  expect(page.kvs.map(({ value }) => value.length)).toEqual(Array(70).fill(1_333_336));
});

it("refuses a response above answerBytesMax if that is set", async () => {
  await using node = await start({ answerBytesMax: 2 * MIB });
  await node.fill(6, "v".repeat(MIB));
  expect(await node.etcd.ask(KV.method.range, all)).toMatchObject({
    status: "RESOURCE_EXHAUSTED",
    text: expect.stringContaining("more than 2097152 bytes"),
  });
});

describe("etcd's own limits", () => {
  it.each<[Partial<EngineConfig>, number]>([
    [{}, 128],
    [{ txnOperationsMax: 1_024 }, 1_024],
    [{ etcdTxnOpsMax: 12_000 }, 12_000],
  ])("with %o, a transaction has up to %i operations", async (config, max) => {
    await using node = await start(config);
    answerOf(await node.etcd.ask(KV.method.txn, puts(keysUpTo(max))));
    expect(await node.etcd.ask(KV.method.txn, puts(keysUpTo(max + 1)))).toMatchObject({
      text: "etcdserver: too many operations in txn request",
    });
  });

  it.each<[Partial<EngineConfig>, number]>([
    [{}, 1.5 * MIB],
    [{ etcdRequestBytesMax: 10 * MIB }, 10 * MIB],
    [{ etcdRequestBytesMax: 10_000 }, 10_000],
    [{ requestBytesMax: 8 * MIB + 65_536 }, 8 * MIB],
  ])("with %o, a write has up to %i bytes", async (config, max) => {
    await using node = await start(config);
    const write = (size: number) =>
      node.etcd.ask(KV.method.txn, puts(keysUpTo(8), "v".repeat(size / 8)));
    answerOf(await write(max - 400));
    expect(await write(max)).toMatchObject({ text: "etcdserver: request is too large" });
  });

  it("names a limit that is out of range", async () => {
    await expect(start({ etcdTxnOpsMax: 0 })).rejects.toThrow(/etcdTxnOpsMax must be .* got 0/);
  });
});

it("runs transactions as deep as etcd allows", async () => {
  await using node = await start();
  let txn = puts(["innermost"]);
  let json: object = {};
  for (let depth = 1; depth < 128; depth++) {
    txn = { success: [{ request: { case: "requestTxn", value: txn } }] };
    json = { success: [{ request_txn: json }] };
  }
  answerOf(await node.etcd.ask(KV.method.txn, txn));
  expect(await node.engine.client().get("innermost")).toBeDefined();
  const text = await (await node.post("kv/txn", json)).text();
  expect(text.match(/"succeeded":true/g)).toHaveLength(128);
});

it("deletes more than 100,000 keys in one revision, alone or in a transaction", async () => {
  await using node = await start();
  const count = 100_001;
  await node.fill(count);
  await expect(node.engine.client().deleteRange({ prefix: "k/" })).rejects.toThrow(
    /more than 100000/,
  );
  const alone = answerOf(await node.etcd.ask(KV.method.deleteRange, { ...all, prevKv: true }));
  expect(alone.deleted).toBe(BigInt(count));
  expect(alone.prevKvs).toHaveLength(count);
  await node.fill(count);
  const success = [{ request: { case: "requestDeleteRange", value: all } }] as const;
  const { responses } = answerOf(await node.etcd.ask(KV.method.txn, { success: [...success] }));
  expect(responses[0]?.response.value).toMatchObject({ deleted: BigInt(count) });
}, 180_000);

it("accepts long keys, and more than 10,000 keys on one lease", async () => {
  await using node = await start({ etcdTxnOpsMax: 10_001 });
  const { ID } = answerOf(await node.etcd.ask(Lease.method.leaseGrant, { TTL: 600n }));
  const keys = [...keysUpTo(10_000), "k/".padEnd(60_000, "x")];
  answerOf(await node.etcd.ask(KV.method.txn, puts(keys, "", ID)));
  answerOf(await node.etcd.ask(Lease.method.leaseRevoke, { ID }));
  expect(answerOf(await node.etcd.ask(KV.method.range, all)).count).toBe(0n);
});

describe("open streams", () => {
  async function connectTo(config: Partial<EngineConfig>) {
    const listen = `127.0.0.1:${await freePort()}`;
    const engine = await EmbeddedEngine.startInMemory({ listen, etcd: true, ...config });
    const session = connect(`http://${listen}`);
    onTestFinished(async () => {
      session.destroy();
      await engine.close();
    });
    await once(session, "remoteSettings");
    return session;
  }

  it("are not limited to 1,024 per connection or per node", async () => {
    const session = await connectTo({});
    expect(session.remoteSettings.maxConcurrentStreams).toBe(2 ** 32 - 1);
    const head = { ":method": "POST", "content-type": "application/grpc" };
    const keepAlive = async () => {
      const stream = session.request({ ...head, ":path": "/etcdserverpb.Lease/LeaseKeepAlive" });
      return (await once(stream, "response"))[0]["grpc-status"];
    };
    const statuses = await Promise.all(Array.from({ length: 1_100 }, keepAlive));
    expect(new Set(statuses)).toEqual(new Set([undefined]));
  });

  it("are limited by callsPerConnectionMax if that is set", async () => {
    const session = await connectTo({ callsPerConnectionMax: 8 });
    expect(session.remoteSettings.maxConcurrentStreams).toBe(8);
  });

  it("may have as many watches as fit in memory, unless a limit is set", () => {
    const watches = Math.max(10_000, callCapacity());
    expect(withEtcdDefaults({ etcd: true })).toMatchObject({
      watchesPerConnectionMax: watches,
      watchesMax: 2 * watches,
    });
    expect(withEtcdDefaults({ etcd: true, watchesMax: 5 })).toMatchObject({ watchesMax: 5 });
  });
});

/**
 * Requests at the size limits, and costly requests that cannot be derived from the protobuf
 * descriptors, such as encoded commands.
 */
import { fromJson, toBinary } from "@bufbuild/protobuf";
import { TxnRequestSchema } from "../../../src/wire/proto/etcd.ts";
import { field, filled, varint } from "./shapes.mjs";

/** @typedef {import("./shapes.mjs").Shape & { path: string }} Request */

const write = "/d_engine.client.RaftClientService/HandleClientWrite";
const session = "/d_engine.session.v1.SessionService/Session";

/** @type {<T>(count: number, make: (at: number) => T) => T[]} */
const times = (count, make) => Array.from({ length: count }, (_, at) => make(at));
/** @type {(count: number, make: (at: number) => Buffer) => Buffer} */
const joined = (count, make) => Buffer.concat(times(count, make));
/** @type {(at: number, length?: number) => string} */
const key = (at, length = 8) => String((at * 7_919) % 100_003).padStart(length, "k");
/** @type {(...parts: Buffer[]) => Buffer} */
const txn = (...parts) => field(101, field(1, ...parts));
/** @type {(at: number, kind: Buffer) => Buffer} */
const operation = (at, kind) => field(1, varint(8), varint(at + 1), kind);
/** @type {(at: number, length: number) => Buffer} */
const putOrDelete = (at, length) => field(2, field(1 + (at % 2), field(1, key(at, length))));
/** A comparison that is true for every key, so it must scan them all. */
const compareAll = field(1, Buffer.from([8, 0, 16, 0, 40, 1]), field(3, "s"), field(4, "t"));

/** Commands that store the 50,000 keys that other requests compare. */
export function* storedKeys() {
  for (let batch = 0; batch < 5; batch++) {
    const puts = joined(10_000, (at) => field(2, field(1, field(1, `s${batch}/${at}`))));
    yield { path: write, body: field(2, txn(puts)) };
  }
}

/** @type {Record<string, () => Buffer>} */
const commands = {
  "empty compares": () => txn(filled(field(1))),
  "empty puts": () => txn(filled(field(2, field(1)))),
  "merged transactions": () => field(101, filled(field(1))),
  "merged keys": () => field(2, filled(field(1))),
  "10,000 changes": () => txn(joined(10_000, (at) => putOrDelete(at, 8))),
  "10,000 changes of long keys": () => txn(joined(10_000, (at) => putOrDelete(at, 400))),
  "10,000 changes, nested": () => {
    let inner = joined(9_980, (at) => putOrDelete(at, 400));
    for (let depth = 1; depth < 8; depth++) {
      inner = Buffer.concat([field(2, field(4, inner)), putOrDelete(20_000 + 2 * depth, 8)]);
    }
    return txn(inner);
  },
  "10,000 compares and ranges": () =>
    txn(
      joined(10_000, (at) => field(1, field(3, key(at, 190)))),
      joined(10_000, (at) => field(2, field(3, field(1, key(at, 190)), field(2, "l")))),
    ),
  "128 compares of all keys": () => txn(joined(128, () => compareAll)),
};

/** @type {Record<string, () => Buffer>} */
const sessionMessages = {
  "130 reads of 10,000 keys": () =>
    joined(130, (at) => operation(at, field(4, filled(field(1, "k"), 30_000)))),
  "4,096 reads of 16 keys": () =>
    joined(4_096, (at) => operation(at, field(4, filled(field(1, "k"), 48)))),
  "4,096 refused writes": () => joined(4_096, (at) => operation(at, field(3, filled("\0", 1_000)))),
  "4,096 dense writes": () =>
    joined(4_096, (at) => operation(at, field(3, field(2, filled(field(1, "k"), 1_000))))),
  "4,096 dense queries": () =>
    joined(4_096, (at) => operation(at, field(7, field(1, field(1, filled(field(1), 1_000)))))),
  "40 large transactions": () =>
    joined(40, (at) => operation(at, field(3, txn(joined(10_000, () => field(1, field(3, "k"))))))),
  cancels: () => filled(field(1, Buffer.from([0x30, 1]))),
};

/** @param {string} text */
const base64 = (text) => Buffer.from(text).toString("base64");
/** @type {(inner: (at: number) => object, compare?: object[]) => object} */
const nested = (inner, compare = []) => ({
  success: times(64, (outer) => ({
    request_txn: {
      compare,
      success: times(64, (at) => inner(128 * outer + at)),
      failure: times(64, (at) => inner(128 * outer + 64 + at)),
    },
  })),
});
const everyField = {
  ...{ range_end: "YQ==", limit: 1, sort_order: 1, sort_target: 1, serializable: true },
  ...{ keys_only: true, min_mod_revision: 1, max_mod_revision: 9, min_create_revision: 1 },
};

/** @type {Record<string, () => object>} */
const etcdTxns = {
  "8,192 puts and ranges": () =>
    nested((at) => ({ [at % 2 ? "request_put" : "request_range"]: { key: base64(key(at)) } })),
  "8,192 puts and deletes": () =>
    nested((at) => ({
      [at % 2 ? "request_put" : "request_delete_range"]: { key: base64(key(at, 150)) },
    })),
  "8,192 full ranges, 4,096 compares": () =>
    nested(
      (at) => ({ request_range: { key: base64(key(at)), ...everyField } }),
      times(64, () => ({ key: "bm8=", target: "MOD", result: "LESS", mod_revision: 9 })),
    ),
  "128 compares of all keys": () => ({
    compare: times(128, () => ({ key: "cw==", range_end: "dA==", version: 1 })),
  }),
};

/** @returns {Generator<Request>} */
export function* largestRequests() {
  for (const [name, command] of Object.entries(commands)) {
    yield { path: write, name, body: () => field(2, command()) };
    yield { path: session, name, body: () => operation(0, field(3, command())) };
  }
  for (const [name, body] of Object.entries(sessionMessages)) yield { path: session, name, body };
  yield {
    path: "/d_engine.client.RaftClientService/HandleClientRead",
    name: "10,000 keys",
    body: () => joined(10_000, (at) => field(2, key(at, 400))),
  };
  for (const [name, make] of Object.entries(etcdTxns)) {
    const json = () => JSON.stringify(make());
    const binary = () => toBinary(TxnRequestSchema, fromJson(TxnRequestSchema, JSON.parse(json())));
    yield { path: "/etcdserverpb.KV/Txn", name, body: () => Buffer.from(binary()) };
    yield { path: "/v3/kv/txn", name, body: () => Buffer.from(json()) };
  }
  const watches = '{"create_request":{"key":"YQ=="}}\n'.repeat(5_000);
  const lines = {
    "/v3/watch": watches + '{"progress_request":{}}\n'.repeat(100),
    "/v3/lease/keepalive": '{"ID":7}\n'.repeat(10_000),
  };
  for (const [path, text] of Object.entries(lines)) {
    yield { path, name: "many messages", body: () => Buffer.from(text) };
  }
}

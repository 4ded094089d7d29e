import { deflateSync, gzipSync } from "node:zlib";
import { type DescMethod, type DescService, toBinary, toJsonString } from "@bufbuild/protobuf";
import { ROUTES } from "../../../../src/etcd/index.ts";
import * as etcd from "../../../../src/wire/proto/etcd.ts";
import type { Prng } from "../../../harness/index.ts";
import { EVERY_RPC, pathOf } from "../every-rpc.ts";
import { grpcMessage } from "../frames.ts";
import { mutated } from "../mutate.ts";
import { randomMessage } from "../random-message.ts";
import type { FuzzedNode } from "./fuzzed-node.ts";

export type Header = readonly [name: string, value: string];

/** A request before it is framed for HTTP/1.1 or HTTP/2. */
export interface Request {
  readonly method: string;
  readonly path: string;
  readonly headers: readonly Header[];
  readonly body: Uint8Array;
}

/**
 * The layer that an input corrupts. All layers below it stay valid, so that the corruption reaches
 * that layer's parser.
 */
export type Layer = "message" | "body" | "headers" | "hpack" | "frames" | "bytes";

type Tokens = FuzzedNode["tokens"];

const etcdMethods = Object.values(etcd)
  .filter((value) => (value as DescService).kind === "service")
  .flatMap((service) => (service as DescService).methods);
const allMethods = [...new Set([...EVERY_RPC, ...etcdMethods])];
/** Methods that, with root rights, could legitimately lock the fuzzer out, break the quorum or stop writes. */
const isAdministrative = (method: DescMethod): boolean =>
  method.name === "Alarm" ||
  /Auth|Cluster|Election(Service)|Replication|Snapshot(Service)|Peer|Greeting/.test(
    method.parent.name,
  );
/** The local socket gives every caller all rights. */
const localMethods = EVERY_RPC.filter((method) => !isAdministrative(method));

/** Inherited object property names, and edge-case values for parsers. */
const ODD_WORDS = [
  ...["__proto__", "constructor", "valueOf", "toString", "hasOwnProperty", "length", "then"],
  ...["", " ", "0", "-1", "1e999", "99999999999999999999", "%", "%00", "\0", "\r\n", "\xff", ","],
  ...["gzip", "deflate", "identity", "chunked", "close", "upgrade", "100-continue", "1n", "9H"],
  "x".repeat(5_000),
];
const HEADER_NAMES = [
  ...["grpc-encoding", "grpc-timeout", "grpc-accept-encoding", "authorization", "token", "te"],
  ...["content-type", "content-length", "transfer-encoding", "connection", "expect", "upgrade"],
  ...["host", "hasleader", "x-bin", "x-d-engine-passed", "x-d-engine-proof", ":path", ":method"],
  ...["cluster-id", "node-id", "instance-id", "feature-level", "for-member", "for-cluster"].map(
    (name) => `x-d-engine-${name}`,
  ),
];
const ODD_JSON = [
  ...["null", "true", "[]", "{}", "[[]]", "-1", "1.5", "1e400", '"\\ud800"', '"="', "[null]"],
  ...ODD_WORDS.map((word) => JSON.stringify(word)),
];
const CONSOLE_CALLS = ["session", "overview", "keys", "key", "watch", "leases", "locks", "put"];
const PAGES = ["/health", "/metrics", "/version", "/readyz?verbose&exclude=%", "/", "/primary"];

export function grpcRequest(random: Prng, layer: Layer, tokens: Tokens | undefined): Request {
  const method = random.pick(tokens === undefined ? localMethods : allMethods);
  const encoding = random.pick(["identity", "identity", "gzip", "deflate"]);
  const count = method.methodKind === "unary" ? 1 : 1 + random.below(3);
  const messages = Array.from({ length: count }, () => {
    const valid = toBinary(method.input, randomMessage(method.input, random));
    const message = layer === "message" && random.chance(0.8) ? corrupted(valid, random) : valid;
    if (encoding === "identity") return grpcMessage(message, false);
    return grpcMessage(encoding === "gzip" ? gzipSync(message) : deflateSync(message), true);
  });
  const headers: Header[] = [
    ["content-type", "application/grpc"],
    ["te", "trailers"],
    ["grpc-encoding", encoding],
    ["grpc-timeout", "5S"],
    ...signIn(random, tokens, method),
  ];
  return { method: "POST", path: pathOf(method), headers, body: Buffer.concat(messages) };
}

export function gatewayRequest(random: Prng, layer: Layer, tokens: Tokens): Request {
  if (random.chance(0.05)) return page(random);
  const [route, method] = random.pick(Object.entries(ROUTES));
  const lines = Array.from({ length: random.chance(0.8) ? 1 : 3 }, () =>
    toJsonString(method.input, randomMessage(method.input, random), { useProtoFieldName: true }),
  );
  const headers = signIn(random, tokens, method);
  return {
    method: "POST",
    path: `/v3${route}`,
    headers,
    body: jsonBody(lines.join("\n"), random, layer),
  };
}

export function consoleRequest(random: Prng, layer: Layer, tokens: Tokens): Request {
  if (random.chance(0.3)) return page(random);
  const fields = { key: "aw==", value: "dg==", prefix: "", after: "", modRevision: 0, lease: 0 };
  const headers: Header[] = [
    ["content-type", "application/json"],
    ["x-d-engine-console", "1"],
    ["authorization", `Bearer ${tokens.writer}`],
  ];
  const body = jsonBody(JSON.stringify(fields), random, layer);
  return { method: "POST", path: `/api/${random.pick(CONSOLE_CALLS)}`, headers, body };
}

/** Changes, repeats, adds and removes header names and values. */
export function withOddHeaders(headers: readonly Header[], random: Prng): Header[] {
  const changed = [...headers];
  for (let changes = 1 + random.below(3); changes > 0; changes--) {
    const at = random.below(changed.length);
    const [name, value] = changed[at] ?? ["", ""];
    const odd = (text: string): string =>
      random.chance(0.6)
        ? random.pick(ODD_WORDS)
        : Buffer.from(corrupted(Buffer.from(text, "latin1"), random)).toString("latin1");
    const replacements: readonly Header[][] = [
      [[name, odd(value)]],
      [[odd(name), value]],
      [],
      [
        [name, value],
        [name, odd(value)],
      ],
      [
        [name, value],
        [random.pick(HEADER_NAMES), odd(value)],
      ],
      [
        [name, value],
        [random.pick(ODD_WORDS).toLowerCase(), odd(value)],
      ],
    ];
    changed.splice(at, 1, ...random.pick(replacements));
  }
  return changed;
}

export function corrupted(bytes: Uint8Array, random: Prng): Uint8Array {
  return mutated(bytes, random, bytes);
}

/** Replaces names and values in a way that mostly keeps the JSON valid. */
function jsonBody(text: string, random: Prng, layer: Layer): Buffer {
  if (layer !== "message") return Buffer.from(text);
  const token = /"[^"]*"|-?\d+|\{\}|true|false/g;
  return Buffer.from(
    text.replace(token, (valid) => (random.chance(0.1) ? random.pick(ODD_JSON) : valid)),
  );
}

function page(random: Prng): Request {
  const method = random.pick(["GET", "GET", "HEAD", "OPTIONS", "CONNECT"]);
  return { method, path: random.pick(PAGES), headers: [], body: new Uint8Array(0) };
}

function signIn(random: Prng, tokens: Tokens | undefined, method: DescMethod): Header[] {
  if (tokens === undefined || random.chance(0.1)) return [];
  const isRoot = !isAdministrative(method) && random.chance(0.5);
  return [["authorization", `Bearer ${isRoot ? tokens.root : tokens.writer}`]];
}

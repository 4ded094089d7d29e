import { FRAME } from "../../../../src/wire/rpc/http2/frame-types.ts";
import { HeaderEncoder } from "../../../../src/wire/rpc/http2/header-encoder.ts";
import type { Prng } from "../../../harness/index.ts";
import { END_HEADERS, END_STREAM, frame, PREFACE } from "../frames.ts";
import type { FuzzedNode } from "./fuzzed-node.ts";
import {
  consoleRequest,
  corrupted,
  gatewayRequest,
  grpcRequest,
  type Header,
  type Layer,
  type Request,
  withOddHeaders,
} from "./requests.ts";

/** The bytes of one connection. */
export interface Input {
  /** Protocol and corrupted layer, for the report. */
  readonly kind: string;
  /** `host:port`, or the path of a socket. */
  readonly address: string;
  readonly bytes: Uint8Array;
}

const HTTP1_LAYERS: readonly Layer[] = ["message", "message", "body", "headers", "bytes"];
const HTTP2_LAYERS: readonly Layer[] = [...HTTP1_LAYERS, "message", "hpack", "frames"];
/** A literal field whose name and value are Huffman-coded (RFC 7541, appendix C.4.3). */
const huffmanField = Buffer.from("008825a849e95ba97d7f8925a849e95bb8e8b4bf", "hex");

/** Generates one to three valid requests, corrupted in one layer. */
export function randomInput(random: Prng, node: FuzzedNode): Input {
  const { address, adminAddress, socketPath, tokens } = node;
  const grpc = (layer: Layer): Request => grpcRequest(random, layer, tokens);
  const gateway = (layer: Layer): Request => gatewayRequest(random, layer, tokens);
  const [name, to, request, isHttp2] = random.pick([
    ["gRPC", address, grpc, true],
    ["gRPC", address, grpc, true],
    ["gRPC", address, grpc, true],
    ["local socket", socketPath, (layer: Layer) => grpcRequest(random, layer, undefined), true],
    ["gateway, HTTP/2", address, gateway, true],
    ["gateway, HTTP/1.1", address, gateway, false],
    ["gateway, HTTP/1.1", address, gateway, false],
    [
      "operators' port",
      adminAddress,
      (layer: Layer) => consoleRequest(random, layer, tokens),
      false,
    ],
  ] as const);
  const layer = random.pick(isHttp2 ? HTTP2_LAYERS : HTTP1_LAYERS);
  const requests = Array.from({ length: 1 + random.below(3) }, () => {
    const valid = request(layer);
    return layer === "body" ? { ...valid, body: corrupted(valid.body, random) } : valid;
  });
  const bytes = isHttp2
    ? http2(requests, random, layer)
    : Buffer.concat(requests.map((one) => http1(one, random, layer)));
  const sent = layer === "bytes" ? corrupted(bytes, random) : bytes;
  return { kind: `${name}: ${layer}`, address: to, bytes: sent };
}

function http1({ method, path, headers, body }: Request, random: Prng, layer: Layer): Buffer {
  const isChunked = body.length > 0 && random.chance(0.3);
  const length: Header = isChunked
    ? ["transfer-encoding", "chunked"]
    : ["content-length", `${body.length}`];
  const valid: Header[] = [["host", "localhost"], length, ...headers];
  const fields = layer === "headers" ? withOddHeaders(valid, random) : valid;
  const lines = fields.map(([name, value]) => `${name}: ${value}\r\n`).join("");
  const head = `${method} ${path} HTTP/1.1\r\n${lines}\r\n${isChunked ? `${body.length.toString(16)}\r\n` : ""}`;
  return Buffer.concat([
    Buffer.from(head, "latin1"),
    body,
    Buffer.from(isChunked ? "\r\n0\r\n\r\n" : ""),
  ]);
}

function http2(requests: readonly Request[], random: Prng, layer: Layer): Buffer {
  const encoder = new HeaderEncoder(() => random.chance(0.5));
  const frames = requests.flatMap(({ method, path, headers, body }, at) => {
    const stream = 2 * at + 1;
    const valid: Header[] = [[":method", method], [":scheme", "http"], [":path", path], ...headers];
    const fields = layer === "headers" ? withOddHeaders(valid, random) : valid;
    const encoded = Buffer.concat([encoder.encode(fields), huffmanField]);
    const block = layer === "hpack" ? corrupted(encoded, random) : encoded;
    const headerFrames = pieces(block, random).map((piece, index, { length }) => {
      const type = index === 0 ? FRAME.headers : FRAME.continuation;
      return frame(type, index === length - 1 ? END_HEADERS : 0, stream, piece);
    });
    const dataFrames = pieces(body, random).map((piece, index, { length }) =>
      frame(FRAME.data, index === length - 1 ? END_STREAM : 0, stream, piece),
    );
    return [...headerFrames, ...dataFrames];
  });
  for (let changes = layer === "frames" ? 1 + random.below(4) : 0; changes > 0; changes--) {
    const at = random.below(frames.length + 1);
    const added = random.chance(0.3) ? random.pick(frames) : controlFrame(random);
    frames.splice(at, random.chance(0.2) ? 1 : 0, added);
  }
  const settings = [0, 1].map((flags) => frame(FRAME.settings, flags, 0, Buffer.alloc(0)));
  return Buffer.concat([PREFACE, ...settings, ...frames]);
}

/** Splits bytes into at least one piece, each of which fits in a frame. */
function pieces(bytes: Uint8Array, random: Prng): Uint8Array[] {
  const found: Uint8Array[] = [];
  let at = 0;
  do {
    const size = random.chance(0.8) ? 16_384 : random.below(40);
    found.push(bytes.subarray(at, at + size));
    at += size;
  } while (at < bytes.length);
  return found;
}

/** Generates a mostly well-formed control frame with boundary values, on any stream. */
function controlFrame(random: Prng): Buffer {
  const value = Buffer.alloc(4);
  value.writeUInt32BE(random.pick([0, 1, 8, 16_384, 2 ** 31 - 1, 2 ** 32 - 1]));
  const stream = random.pick([1, 1, 3, 5, 0, 2, 7]);
  const [type, on, payload] = random.pick([
    [FRAME.rstStream, stream, value],
    [FRAME.windowUpdate, stream, value],
    [FRAME.priority, stream, Buffer.concat([value, Buffer.of(0)])],
    [FRAME.settings, 0, Buffer.concat([Buffer.of(0, random.below(8)), value])],
    [FRAME.ping, 0, Buffer.alloc(8)],
    [FRAME.goaway, 0, Buffer.concat([value, value])],
    [random.below(12), stream, random.bytes(random.below(12))],
  ] as const);
  return frame(type, random.chance(0.8) ? 0 : random.below(256), on, payload);
}

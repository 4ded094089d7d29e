import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { onTestFinished } from "vitest";
import type { EmbeddedEngine } from "../../src/host/embedded-engine.ts";
import { client, create, toBinary } from "../../src/wire/proto/index.ts";
import {
  callHeaders,
  FRAME,
  frame,
  grpcFrame,
  headerBlock,
  RawSocket,
} from "../server/raw-socket.ts";
import { base64 } from "./console-call.ts";

type Headers = Readonly<Record<string, string>>;

export interface Request {
  readonly path: string;
  readonly headers: Headers;
  readonly body: Buffer;
}

/** A byte-level description of one protocol that a node accepts. */
export interface Transport {
  readonly name: string;
  readonly version: "HTTP/1.1" | "HTTP/2";
  address(engine: EmbeddedEngine, dataDir: string): string;
  put(key: string, value: Buffer): Request;
  read(key: string): Request;
}

/** A connection that sends requests without waiting for responses. */
export class Caller {
  readonly raw: RawSocket;
  readonly #version: Transport["version"];
  #stream = -1;

  private constructor(raw: RawSocket, version: Transport["version"]) {
    this.raw = raw;
    this.#version = version;
  }

  static async open(address: string, version: Transport["version"]): Promise<Caller> {
    const raw = await RawSocket.open(address);
    onTestFinished(() => raw.close());
    if (version === "HTTP/2") {
      raw.sendPreface();
      // Use the largest flow-control windows, so that only the node's own limits throttle its
      // responses.
      raw.send(frame(FRAME.SETTINGS, 0, 0, Buffer.from("00047fffffff", "hex")));
      raw.send(frame(FRAME.WINDOW_UPDATE, 0, 0, Buffer.from("7f000000", "hex")));
    }
    return new Caller(raw, version);
  }

  /**
   * The bytes most recently received from the node. Its HPACK encoder does not use Huffman codes,
   * so headers are readable.
   */
  get text(): string {
    return this.raw.received.toString("latin1");
  }

  send(request: Request, moreHeaders: Headers = {}): void {
    this.#send(request, moreHeaders, true);
  }

  /** Sends everything but the last byte. */
  begin(request: Request): void {
    this.#send(request, {}, false);
  }

  #send({ path, headers, body }: Request, more: Headers, isWhole: boolean): void {
    const sent = isWhole ? body : body.subarray(0, -1);
    if (this.#version === "HTTP/1.1") {
      const all = { host: "localhost", "content-length": body.length, ...headers, ...more };
      const lines = Object.entries(all).map(([name, value]) => `${name}: ${value}\r\n`);
      this.raw.send(Buffer.from(`POST ${path} HTTP/1.1\r\n${lines.join("")}\r\n`), sent);
      return;
    }
    this.#stream += 2;
    const frames = [
      frame(FRAME.HEADERS, 4, this.#stream, callHeaders(path, { ...headers, ...more })),
    ];
    for (let at = 0; at < sent.length; at += 16_384) {
      frames.push(frame(FRAME.DATA, 0, this.#stream, sent.subarray(at, at + 16_384)));
    }
    if (isWhole) frames.push(frame(FRAME.HEADERS, 5, this.#stream, headerBlock({})));
    this.raw.send(...frames);
  }
}

function grpc(isCompressed: boolean): Pick<Transport, "version" | "put" | "read"> {
  const call = (method: string, message: Uint8Array): Request => ({
    path: `/d_engine.client.RaftClientService/${method}`,
    headers: isCompressed ? { "grpc-encoding": "gzip" } : {},
    body: isCompressed ? grpcFrame(gzipSync(message), 1) : grpcFrame(message),
  });
  const { ClientWriteRequestSchema: Write, ClientReadRequestSchema: Read } = client;
  return {
    version: "HTTP/2",
    put: (key, value) => {
      const operation = { case: "insert", value: { key: Buffer.from(key), value } } as const;
      return call("HandleClientWrite", toBinary(Write, create(Write, { command: { operation } })));
    },
    read: (key) =>
      call("HandleClientRead", toBinary(Read, create(Read, { keys: [Buffer.from(key)] }))),
  };
}

function json(putPath: string, readPath: string): Pick<Transport, "put" | "read"> {
  const headers = { "content-type": "application/json", "x-d-engine-console": "1" };
  const post = (path: string, fields: object): Request => {
    return { path, headers, body: Buffer.from(JSON.stringify(fields)) };
  };
  return {
    put: (key, value) =>
      post(putPath, { key: base64(key), value: value.toString("base64"), modRevision: 0 }),
    read: (key) => post(readPath, { key: base64(key) }),
  };
}

const mainPort = (engine: EmbeddedEngine): string => engine.address ?? "";
const gateway = { ...json("/v3/kv/put", "/v3/kv/range"), address: mainPort };

export const GRPC: Transport = { name: "gRPC", address: mainPort, ...grpc(false) };

export const LOCAL_SOCKET: Transport = {
  name: "the local socket",
  address: (_, data) => join(data, "lock", "node"),
  ...grpc(false),
};

export const OPERATORS_PORT: Transport = {
  name: "the admin port",
  version: "HTTP/1.1",
  address: (engine) => engine.adminAddress ?? "",
  ...json("/api/put", "/api/key"),
};

export const TRANSPORTS: readonly Transport[] = [
  GRPC,
  { name: "compressed gRPC", address: mainPort, ...grpc(true) },
  { name: "the gateway over HTTP/1.1", version: "HTTP/1.1", ...gateway },
  { name: "the gateway over HTTP/2", version: "HTTP/2", ...gateway },
  LOCAL_SOCKET,
  OPERATORS_PORT,
];

import { METHODS } from "node:http";

/** Computed on first use, so that a host without a port need not load `node:http`. */
let requestStarts: readonly string[] | undefined;
/** Longer than any method name. */
const startBytesMax = 32;

/** Whether a connection starts with an HTTP/1.1 request; `undefined` if more bytes are needed. */
export function startsHttp1(bytes: Buffer): boolean | undefined {
  requestStarts ??= METHODS.map((method) => `${method} `);
  const text = bytes.toString("latin1", 0, startBytesMax);
  if (requestStarts.some((start) => text.startsWith(start))) return true;
  return requestStarts.some((start) => start.startsWith(text)) ? undefined : false;
}

/** The HTTP/2 client connection preface. */
const expected = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "latin1");

/** The error message for an etcd client that reaches a node without that API. */
export const NO_ETCD_API =
  "this d-engine node does not serve the etcd API; start it with --etcd true, or set " +
  "enabled = true in the section [etcd] of its settings";

/** The response for browsers and scripts that connect to the wrong port. */
export const GRPC_ONLY =
  "This port serves gRPC, which requires HTTP/2. The web console and metrics are on a " +
  `separate port (admin_listen_address). For clients of etcd: ${NO_ETCD_API}.\n`;

export const HTTP1_REFUSAL = `HTTP/1.1 400 Bad Request\r\ncontent-type: text/plain\r\nconnection: close\r\n\r\n${GRPC_ONLY}`;

/** Reads the connection preface, which distinguishes HTTP/2 from other protocols. */
export class Preface {
  #read = 0;

  get isComplete(): boolean {
    return this.#read === expected.length;
  }

  /** Returns the bytes after the preface, `undefined` if incomplete, or "other" if not HTTP/2. */
  take(chunk: Buffer): Buffer | "other" | undefined {
    const bytes = Math.min(chunk.length, expected.length - this.#read);
    const isExpected = expected.compare(chunk, 0, bytes, this.#read, this.#read + bytes) === 0;
    if (!isExpected) return "other";
    this.#read += bytes;
    return this.isComplete ? chunk.subarray(bytes) : undefined;
  }
}

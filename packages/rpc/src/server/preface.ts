import { METHODS } from "node:http";

const requestStarts = METHODS.map((method) => `${method} `);
const startBytesMax = Math.max(...requestStarts.map(({ length }) => length));

/** Whether a connection starts with an HTTP/1.1 request; `undefined` if it is too early to say. */
export function startsHttp1(bytes: Buffer): boolean | undefined {
  const text = bytes.toString("latin1", 0, startBytesMax);
  if (requestStarts.some((start) => text.startsWith(start))) return true;
  return requestStarts.some((start) => start.startsWith(text)) ? undefined : false;
}

/** What every connection of HTTP/2 begins with. */
const expected = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "latin1");

/** For browsers and scripts that come to the wrong port. */
export const GRPC_ONLY =
  "This port speaks gRPC, which needs HTTP/2. The web console and metrics have a port of their own " +
  "(admin_listen_address), and etcd's JSON gateway needs the setting etcd = true.\n";

export const HTTP1_REFUSAL = `HTTP/1.1 400 Bad Request\r\ncontent-type: text/plain\r\nconnection: close\r\n\r\n${GRPC_ONLY}`;

/** Reads the beginning of a connection, which tells HTTP/2 from anything else. */
export class Preface {
  #read = 0;

  get isComplete(): boolean {
    return this.#read === expected.length;
  }

  /** What follows it; `undefined` while it is not complete, "other" if this is another protocol. */
  take(chunk: Buffer): Buffer | "other" | undefined {
    const bytes = Math.min(chunk.length, expected.length - this.#read);
    const isExpected = expected.compare(chunk, 0, bytes, this.#read, this.#read + bytes) === 0;
    if (!isExpected) return "other";
    this.#read += bytes;
    return this.isComplete ? chunk.subarray(bytes) : undefined;
  }
}

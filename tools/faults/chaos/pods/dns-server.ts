import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";

const port = 53;
const headerBytes = 12;
const typeA = 1;
const noSuchName = 3;
/** Response, authoritative, recursion desired and available. */
const answerFlags = 0x8580;
/** A compression pointer to the question's name, which follows the header. */
const nameOfQuestion = 0xc000 | headerBytes;
/**
 * In seconds, as in Kubernetes. The nodes' libc does not cache, so it queries every time anyway.
 */
const timeToLive = 5;

/** A DNS server that resolves the names in `records` to IPv4 addresses, and others to NXDOMAIN. */
export class DnsServer {
  /** IPv4 addresses by lowercase name. Changes take effect immediately. */
  readonly records = new Map<string, string>();
  readonly #socket: Socket = createSocket("udp4");

  private constructor() {
    this.#socket.on("message", (query, { address, port: from }) => {
      const answer = answerTo(query, this.records);
      if (answer !== undefined) this.#socket.send(answer, from, address);
    });
  }

  static async open(address: string): Promise<DnsServer> {
    const server = new DnsServer();
    server.#socket.bind(port, address);
    await once(server.#socket, "listening");
    return server;
  }

  close(): void {
    this.#socket.close();
  }
}

/** Builds the response, or returns `undefined` for a malformed query. */
function answerTo(query: Buffer, records: ReadonlyMap<string, string>): Buffer | undefined {
  const labels: string[] = [];
  let at = headerBytes;
  for (let length = query[at]; length !== 0; length = query[at]) {
    if (length === undefined || length > 63) return undefined;
    labels.push(query.toString("latin1", at + 1, at + 1 + length));
    at += 1 + length;
  }
  const question = query.subarray(headerBytes, at + 5);
  if (question.length < at + 5 - headerBytes) return undefined;
  const address = records.get(labels.join(".").toLowerCase());
  const isAnswered = address !== undefined && question.readUInt16BE(question.length - 4) === typeA;
  const header = Buffer.alloc(headerBytes);
  header.writeUInt16BE(query.readUInt16BE(0), 0);
  header.writeUInt16BE(answerFlags | (address === undefined ? noSuchName : 0), 2);
  header.writeUInt16BE(1, 4);
  header.writeUInt16BE(isAnswered ? 1 : 0, 6);
  return Buffer.concat([header, question, ...(isAnswered ? [recordOf(address)] : [])]);
}

function recordOf(address: string): Buffer {
  const record = Buffer.alloc(16);
  record.writeUInt16BE(nameOfQuestion, 0);
  record.writeUInt16BE(typeA, 2);
  record.writeUInt16BE(1, 4);
  record.writeUInt32BE(timeToLive, 6);
  record.writeUInt16BE(4, 10);
  record.set(address.split(".").map(Number), 12);
  return record;
}

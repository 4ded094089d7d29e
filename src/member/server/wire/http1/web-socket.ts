import { createHash } from "node:crypto";
import type { IncomingHttpHeaders } from "node:http";
import type { ReceivedHeaders } from "../../../../wire/rpc/call-types.ts";
import type { HttpExchange, HttpResponder } from "../http-exchange.ts";
import type { Http1Connection } from "./http1-connection.ts";
import { encodeFrame, FrameDecoder, OPCODE } from "./web-socket-frames.ts";

/** The constant of the opening handshake (RFC 6455, section 1.3). */
const handshakeGuid = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
const closeCodes = { normal: 1000, protocolError: 1002 } as const;
const lineEnd = Buffer.from("\n");
/** Browsers cannot set headers on a WebSocket, so they offer the protocols `Bearer, TOKEN`. */
const bearerProtocol = /^Bearer, *(.*)$/;

export function asksForWebSocket({ connection = "", upgrade = "" }: IncomingHttpHeaders): boolean {
  return /\bwebsocket\b/i.test(upgrade) && /\bupgrade\b/i.test(connection);
}

/** Returns why the opening handshake is invalid, if it is. */
export function handshakeProblem(method: string, headers: IncomingHttpHeaders): string | undefined {
  if (method !== "GET") return "a WebSocket handshake must use the method GET";
  if (headers["sec-websocket-version"] !== "13") return "Sec-WebSocket-Version must be 13";
  if (/^[A-Za-z0-9+/]{22}==$/.test(headers["sec-websocket-key"] ?? "")) return undefined;
  return "Sec-WebSocket-Key must be 16 bytes in base64";
}

/**
 * Carries one HTTP exchange over a WebSocket, as etcd's gateway does: the client's messages are the
 * lines of the request body, and each line of the response body is a message.
 */
export class WebSocketResponder implements HttpResponder {
  readonly #connection: Http1Connection;
  readonly #headers: IncomingHttpHeaders;
  #isSendingPong = false;
  /** The latest ping that arrived while a pong was unsent. Earlier ones need no response. */
  #ping: Buffer | undefined;

  constructor(connection: Http1Connection, headers: IncomingHttpHeaders) {
    this.#connection = connection;
    this.#headers = headers;
  }

  /** Returns the request's headers, with a token from the offered protocols as `authorization`. */
  withToken(headers: ReceivedHeaders): ReceivedHeaders {
    const token = this.#token;
    if (token === undefined) return headers;
    return { get: (name) => (name === "authorization" ? [token] : headers.get(name)) };
  }

  /** Completes the handshake, and passes the client's messages to `exchange`. */
  open(exchange: HttpExchange): void {
    const key = `${this.#headers["sec-websocket-key"]}${handshakeGuid}`;
    const lines = [
      "HTTP/1.1 101 Switching Protocols",
      "upgrade: websocket",
      "connection: Upgrade",
      `sec-websocket-accept: ${createHash("sha1").update(key).digest("base64")}`,
      ...(this.#token === undefined ? [] : ["sec-websocket-protocol: Bearer"]),
    ];
    this.#connection.write(`${lines.join("\r\n")}\r\n\r\n`);
    const close = (code: number, reason?: string): void => {
      this.#close(code, reason);
      exchange.closed();
    };
    const decoder = new FrameDecoder({
      data: (part, endsMessage) => {
        exchange.received(part, false);
        if (endsMessage) exchange.received(lineEnd, false);
      },
      control: (opcode, payload) => {
        if (opcode === OPCODE.ping) this.#pong(payload);
        else if (opcode === OPCODE.close) close(closeCodes.normal);
      },
      violated: (reason) => close(closeCodes.protocolError, reason),
    });
    this.#connection.upgrade((bytes) => decoder.push(bytes));
  }

  head(): void {
    // The handshake has replaced the status and the headers.
  }

  body(part: Uint8Array, taken: (() => void) | undefined, isLast: boolean): void {
    const line = part.at(-1) === lineEnd[0] ? part.subarray(0, -1) : part;
    if (line.length > 0) this.#send(OPCODE.text, line, taken);
    if (isLast) this.#close(closeCodes.normal);
  }

  drop(): void {
    this.#connection.destroy();
  }

  get #token(): string | undefined {
    return bearerProtocol.exec(this.#headers["sec-websocket-protocol"] ?? "")?.[1];
  }

  #pong(payload: Buffer): void {
    this.#ping = this.#isSendingPong ? payload : undefined;
    if (this.#isSendingPong) return;
    this.#isSendingPong = true;
    this.#send(OPCODE.pong, payload, () => {
      this.#isSendingPong = false;
      if (this.#ping !== undefined) this.#pong(this.#ping);
    });
  }

  #close(code: number, reason = ""): void {
    const payload = Buffer.concat([Uint8Array.of(code >> 8, code & 0xff), Buffer.from(reason)]);
    this.#send(OPCODE.close, payload);
    if (this.#connection.writable) this.#connection.end();
  }

  #send(opcode: number, payload: Uint8Array, taken?: () => void): void {
    const connection = this.#connection;
    if (!connection.writable) return;
    connection.write(encodeFrame(opcode, payload), () => connection.guard(() => taken?.()));
  }
}

import { connect, isIP, type NetConnectOpts, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { thisPlatform } from "../../../platform/this-platform.ts";
import { isSocket, parseHostPort } from "../endpoints.ts";
import type { TlsContext } from "./client-tls.ts";
import { lookup } from "./host-lookup.ts";

/** A socket that has started connecting. */
export interface DialedSocket {
  /** The socket to read from and write to. */
  readonly socket: Socket;
  /** The underlying TCP socket, which counts every byte. Without TLS it is the same as `socket`. */
  readonly plain: Socket;
  /** The event that `socket` emits once it is writable. */
  readonly readyEvent: "connect" | "secureConnect";
}

/** Starts connecting to `host:port` or `unix:PATH`, without a proxy. */
export function dialSocket(address: string, tls: TlsContext | undefined): DialedSocket {
  if (isSocket(address)) return dialPlain({ path: address.slice("unix:".length) });
  const { host, port } = parseHostPort(address);
  if (tls === undefined) return dialPlain({ host, port, lookup });
  const plain = connect({ host, port, lookup });
  const { context, serverName = host } = tls;
  const socket = connectTls({
    socket: plain,
    // The name to verify the certificate against. SNI does not allow IP addresses.
    host: serverName,
    ...(isIP(serverName) === 0 ? { servername: serverName } : {}),
    secureContext: context,
    ...tls.verification,
    ALPNProtocols: ["h2"],
  });
  return { socket, plain, readyEvent: "secureConnect" };
}

/** The read buffer shared by all plaintext sockets. Each read is copied out before the next. */
let sharedReadBuffer: Buffer | undefined;
const readBytesMax = 64 * 1024;

/**
 * Dials a plaintext socket with the shared read buffer. By default Node.js allocates 64 KiB per
 * read and then shrinks it, which costs more than copying a short response. `data` listeners work
 * as usual, but must be attached by the time the socket connects.
 */
function dialPlain(place: NetConnectOpts): DialedSocket {
  sharedReadBuffer ??= Buffer.allocUnsafeSlow(readBytesMax);
  const buffer = sharedReadBuffer;
  const callback = (bytes: number): boolean => {
    const chunk = Buffer.allocUnsafe(bytes);
    buffer.copy(chunk, 0, 0, bytes);
    socket.emit("data", chunk);
    return true;
  };
  const options = { ...place, onread: { buffer, callback } };
  const socket = "path" in options ? thisPlatform().net.connect(options) : connect(options);
  return { socket, plain: socket, readyEvent: "connect" };
}

/** Dials a local socket. The bytes that `onRead` gets are valid only during that call. @internal */
export function dialLocal(
  path: string,
  onRead: (count: number, buffer: Uint8Array) => boolean,
): Socket {
  sharedReadBuffer ??= Buffer.allocUnsafeSlow(readBytesMax);
  const onread = { buffer: sharedReadBuffer, callback: onRead };
  // Windows has a handshake of its own below the data, so its sockets ignore `onread`.
  return thisPlatform()
    .net.connect({ path, onread })
    .on("data", (chunk: Buffer) => onRead(chunk.length, chunk));
}

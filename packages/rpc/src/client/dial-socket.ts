import dns from "node:dns";
import { connect, isIP, type LookupFunction, type NetConnectOpts, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { isSocket, parseHostPort } from "../endpoints.js";
import type { TlsContext } from "./client-tls.js";

/** A socket that begins to connect. */
export interface DialedSocket {
  /** What is said goes here. */
  readonly socket: Socket;
  /** What the system has; the same without encryption. Only this one counts every byte. */
  readonly plain: Socket;
  /** Of `socket`, when it may be written to. */
  readonly readyEvent: "connect" | "secureConnect";
}

/** Begins to connect to `host:port` or `unix:PATH`. No proxy is asked, and nothing is kept for the next time. */
export function dialSocket(address: string, tls: TlsContext | undefined): DialedSocket {
  if (isSocket(address)) return dialPlain({ path: address.slice("unix:".length) });
  const { host, port } = parseHostPort(address);
  if (tls === undefined) return dialPlain({ host, port, lookup });
  const plain = connect({ host, port, lookup });
  const { context, serverName = host } = tls;
  const socket = connectTls({
    socket: plain,
    // What the certificate must be valid for. TLS allows no address as the name of a server.
    host: serverName,
    ...(isIP(serverName) === 0 ? { servername: serverName } : {}),
    secureContext: context,
    ALPNProtocols: ["h2"],
  });
  return { socket, plain, readyEvent: "secureConnect" };
}

/** All plain sockets read into this, and each read is copied out before the next. */
let readRoom: Buffer | undefined;
const readBytesMax = 64 * 1024;

/**
 * Left to itself, Node.js allocates 64 KiB for each read and then shrinks them, which costs more than the copy of
 * a short answer. Listeners for `data` get the same chunks, but must be there when the socket has connected.
 */
function dialPlain(place: NetConnectOpts): DialedSocket {
  readRoom ??= Buffer.allocUnsafeSlow(readBytesMax);
  const buffer = readRoom;
  const callback = (bytes: number): boolean => {
    const chunk = Buffer.allocUnsafe(bytes);
    buffer.copy(chunk, 0, 0, bytes);
    socket.emit("data", chunk);
    return true;
  };
  const socket = connect({ ...place, onread: { buffer, callback } });
  return { socket, plain: socket, readyEvent: "connect" };
}

/** Programs that lead names elsewhere replace this function of Node.js, as the gRPC library asked it. */
const lookup: LookupFunction = (name, options, done) => {
  dns.promises.lookup(name, options).then(
    (found) => {
      if (Array.isArray(found)) done(null, found);
      else done(null, found.address, found.family);
    },
    (error: NodeJS.ErrnoException) => done(error, []),
  );
};

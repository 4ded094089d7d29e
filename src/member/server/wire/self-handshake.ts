import { once } from "node:events";
import { Duplex } from "node:stream";
import { connect, createServer, type TLSSocket } from "node:tls";
import { realTime } from "../../../base/timing/real-time.ts";
import type { TlsMaterial } from "./tls-types.ts";

/**
 * Runs an in-memory TLS handshake with the certificate on both ends. Returns OpenSSL's error code
 * for each role (client and server).
 */
export async function verifyByHandshake({
  cert,
  key,
  ca,
}: TlsMaterial): Promise<Record<"serverAuth" | "clientAuth", string | undefined>> {
  const options = { cert, key, ...(ca === undefined ? {} : { ca }), rejectUnauthorized: false };
  const [serverEnd, clientEnd] = connectedPair();
  const server = createServer({ ...options, requestCert: true });
  const client = connect({ ...options, socket: clientEnd, checkServerIdentity: () => undefined });
  const accepted = new Promise<TLSSocket>((resolve, reject) => {
    server.once("secureConnection", resolve).on("tlsClientError", reject);
    client.on("error", reject);
  });
  try {
    server.emit("connection", serverEnd);
    const [socket] = await Promise.all([accepted, once(client, "secureConnect")]);
    const errors = { serverAuth: errorOf(client), clientAuth: errorOf(socket) };
    socket.destroy();
    return errors;
  } finally {
    client.destroy();
    serverEnd.destroy();
  }
}

function errorOf({ authorized, authorizationError }: TLSSocket): string | undefined {
  return authorized ? undefined : String(authorizationError);
}

function connectedPair(): readonly [Duplex, Duplex] {
  const endFor = (other: () => Duplex): Duplex =>
    new Duplex({
      read: () => undefined,
      write: (chunk, _encoding, done) => {
        realTime.queueMicrotask(() => {
          other().push(chunk);
          done();
        });
      },
    });
  const first: Duplex = endFor(() => second);
  const second: Duplex = endFor(() => first);
  return [first, second];
}

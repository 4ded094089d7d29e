import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { Duplex } from "node:stream";
import { connect, createServer, type TLSSocket } from "node:tls";
import type { SecuritySettings } from "./security-settings.js";
import type { TlsMaterial } from "./tls-files.js";

/** A reason why other nodes would reject a well-formed certificate. */
export interface CertificateProblem {
  readonly kind: Usage | "untrusted";
  /** Names the file, and says what to do. */
  readonly message: string;
}

type Usage = keyof typeof usageOids;

const usageOids = { serverAuth: "1.3.6.1.5.5.7.3.1", clientAuth: "1.3.6.1.5.5.7.3.2" } as const;

/**
 * Checks a certificate as a member with the same settings would. Client authentication matters only if members
 * require it, and the chain only if a CA is configured.
 */
export async function certificateProblems(
  { tlsCert, tlsCa, tlsClientAuth }: SecuritySettings,
  material: TlsMaterial,
): Promise<readonly CertificateProblem[]> {
  const errors = await verifyByHandshake(material);
  // OpenSSL reports only its last error, so an unknown issuer can hide a wrong usage.
  const extendedUsages: readonly string[] | undefined = new X509Certificate(material.cert).keyUsage;
  const lacks = (usage: Usage): boolean =>
    errors[usage] === "INVALID_PURPOSE" || extendedUsages?.includes(usageOids[usage]) === false;
  const problems: CertificateProblem[] = [];
  const add = (kind: CertificateProblem["kind"], problem: string): void => {
    problems.push({ kind, message: `tls_cert (${tlsCert}) ${problem}` });
  };
  if (lacks("serverAuth")) {
    add(
      "serverAuth",
      "cannot be used for server authentication, so clients and members would reject it; " +
        "issue it with the extended key usage serverAuth",
    );
  }
  if (tlsClientAuth === "require" && lacks("clientAuth")) {
    add(
      "clientAuth",
      'cannot be used for client authentication, so members with client_auth = "require" would reject ' +
        "this node's connections; issue it with the extended key usages serverAuth and clientAuth",
    );
  }
  if (tlsCa !== "" && errors.serverAuth !== undefined && errors.serverAuth !== "INVALID_PURPOSE") {
    add(
      "untrusted",
      `cannot be verified with tls_ca (${tlsCa}): ${errors.serverAuth}, so members with that CA would ` +
        "reject it; append any intermediate certificates to tls_cert, or add its CA to tls_ca on all members",
    );
  }
  return problems;
}

/** Runs a handshake in memory with the certificate on both ends. Returns OpenSSL's error code for each role. */
async function verifyByHandshake({
  cert,
  key,
  ca,
}: TlsMaterial): Promise<Record<Usage, string | undefined>> {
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
        queueMicrotask(() => {
          other().push(chunk);
          done();
        });
      },
    });
  const first: Duplex = endFor(() => second);
  const second: Duplex = endFor(() => first);
  return [first, second];
}

import { X509Certificate } from "node:crypto";
import { verifyByHandshake } from "../wire/self-handshake.ts";
import type { TlsMaterial } from "../wire/tls-types.ts";
import type { SecuritySettings } from "./security-settings.ts";

/** A reason why other nodes would reject a well-formed certificate. */
export interface CertificateProblem {
  readonly kind: Usage | "untrusted";
  /** A message that names the file and suggests a fix. */
  readonly message: string;
}

type Usage = keyof typeof usageOids;

const usageOids = { serverAuth: "1.3.6.1.5.5.7.3.1", clientAuth: "1.3.6.1.5.5.7.3.2" } as const;

/**
 * Checks a certificate as another member with the same settings would. Client authentication is
 * checked only if members require it, and the chain only if a CA is configured.
 */
export async function certificateProblems(
  { tlsCert, tlsCa, tlsClientAuth }: SecuritySettings,
  material: TlsMaterial,
): Promise<readonly CertificateProblem[]> {
  const errors = await verifyByHandshake(material);
  // OpenSSL reports only its last error, so an unknown issuer can mask an incorrect key usage.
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

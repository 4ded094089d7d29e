import { X509Certificate } from "node:crypto";
import { lookup, lookupService } from "node:dns/promises";
import { isIP } from "node:net";
import type { DetailedPeerCertificate } from "node:tls";
import type { RevocationList } from "./revocation-list.ts";

/** A listener's requirements for a certificate, beyond a valid chain to its CA. */
export interface CertificateRules {
  readonly revocations: RevocationList | undefined;
  readonly allowedCommonNames: readonly string[] | undefined;
  readonly allowedHostnames: readonly string[] | undefined;
  /** Whether a certificate that names hosts must name the one that the connection comes from. */
  readonly checksAddress: boolean;
  /** Whether to refuse a certificate that names no host and cannot be used by a server. */
  readonly refusesClients: boolean;
}

const serverAuthOid = "1.3.6.1.5.5.7.3.1";

/** Returns the reason for refusing a verified certificate on either end of a connection, if any. */
export function identityRefusal(
  rules: CertificateRules,
  shown: DetailedPeerCertificate,
): string | undefined {
  try {
    return revocationOf(rules, shown) ?? nameRefusal(rules, shown);
  } catch (error) {
    return uncheckable(error);
  }
}

/** Resolves to the reason for refusing a caller's verified certificate, if any. Never rejects. */
export async function callerRefusal(
  rules: CertificateRules,
  shown: DetailedPeerCertificate,
  remoteAddress: string,
): Promise<string | undefined> {
  return (
    identityRefusal(rules, shown) ??
    (await originRefusal(rules, shown, remoteAddress).catch(uncheckable))
  );
}

function uncheckable(error: unknown): string {
  return `its certificate cannot be checked: ${(error as Error).message}`;
}

function revocationOf({ revocations }: CertificateRules, leaf: DetailedPeerCertificate) {
  if (revocations === undefined) return undefined;
  const serials = revocations.serials();
  const chain = new Set([leaf]);
  // A root is its own issuer. It is trusted as such, and shares no serial numbers with the list.
  for (const { issuerCertificate: issuer } of chain) {
    if (issuer !== undefined && issuer.issuerCertificate !== issuer) chain.add(issuer);
  }
  const found = [...chain].find(({ serialNumber }) => serials.has(BigInt(`0x${serialNumber}`)));
  return found && `the certificate with serial ${found.serialNumber} is in ${revocations.path}`;
}

function nameRefusal(rules: CertificateRules, shown: DetailedPeerCertificate) {
  const { allowedCommonNames, allowedHostnames } = rules;
  const certificate = new X509Certificate(shown.raw);
  const commonName = commonNameOf(shown);
  if (allowedCommonNames?.includes(commonName) === false) {
    return `the common name ${JSON.stringify(commonName)} is not one of the allowed names`;
  }
  if (allowedHostnames?.some((host) => isValidFor(certificate, host)) === false) {
    return "its certificate is valid for none of the allowed host names";
  }
  return undefined;
}

async function originRefusal(
  rules: CertificateRules,
  shown: DetailedPeerCertificate,
  from: string,
) {
  if (!rules.checksAddress && !rules.refusesClients) return undefined;
  const certificate = new X509Certificate(shown.raw);
  const names = (certificate.subjectAltName ?? "").split(", ");
  if (!names.some((name) => /^(?:DNS|IP Address):/.test(name))) {
    const usages: readonly string[] | undefined = certificate.keyUsage;
    if (!rules.refusesClients || usages?.includes(serverAuthOid) !== false) return undefined;
    return (
      `${JSON.stringify(commonNameOf(shown))} is a client's certificate; if it is a member's, allow it ` +
      "with --peer-cert-allowed-cn"
    );
  }
  const address = from.replace(/^::ffff:(?=\d+\.)|%.*$/g, "");
  if (!rules.checksAddress || isValidFor(certificate, address)) return undefined;
  const hosts = names.flatMap((name) => /^DNS:([\w.*-]+)$/.exec(name)?.[1] ?? []);
  if (await isOneOf(address, hosts)) return undefined;
  return `its certificate does not name ${address}; add it, or set --peer-skip-client-san-verification`;
}

/** Returns the common name of a certificate. Like Go, takes the last of several. */
export function commonNameOf({ subject }: Pick<DetailedPeerCertificate, "subject">): string {
  return [subject?.CN ?? ""].flat().at(-1) ?? "";
}

function isValidFor(certificate: X509Certificate, host: string): boolean {
  if (isIP(host) !== 0) return certificate.checkIP(host) !== undefined;
  return certificate.checkHost(host, { subject: "never", partialWildcards: false }) !== undefined;
}

/** Whether a host resolves to the address, or the address to a host. Failed lookups match nothing. */
async function isOneOf(address: string, hosts: readonly string[]): Promise<boolean> {
  if (hosts.length === 0) return false;
  for (const host of hosts.filter((name) => !name.startsWith("*."))) {
    const found = await lookup(host, { all: true }).catch(() => []);
    if (found.some((one) => one.address === address)) return true;
  }
  const { hostname } = await lookupService(address, 0).catch(() => ({ hostname: "" }));
  return hosts.some((host) =>
    host.startsWith("*.") ? hostname.endsWith(host.slice(1)) : hostname === host,
  );
}

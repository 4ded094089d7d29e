import {
  createHash,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
  sign,
  X509Certificate,
} from "node:crypto";
import { isIP, SocketAddress } from "node:net";
import { encodeDer, TAG } from "./der.ts";

const dayMs = 24 * 3_600_000;

/** A certificate and its private key, in PEM format. */
export interface Certified {
  readonly cert: string;
  readonly key: string;
}

export interface CertificateRequest {
  /** An authority signs certificates, a node serves and calls, and a client only calls. */
  readonly use: "authority" | "node" | "client";
  readonly hosts?: readonly string[];
  readonly years: number;
  /** An authority that `issueCertificate` has made. Without it, the certificate is self-signed. */
  readonly issuer?: Certified;
}

const OIDS = {
  ecdsaWithSha256: "2a8648ce3d040302",
  organization: "55040a",
  subjectKeyIdentifier: "551d0e",
  keyUsage: "551d0f",
  subjectAltName: "551d11",
  basicConstraints: "551d13",
  authorityKeyIdentifier: "551d23",
  extendedKeyUsage: "551d25",
  serverAuth: "2b06010505070301",
  clientAuth: "2b06010505070302",
} as const;

const sequence = (...parts: readonly Uint8Array[]): Buffer => encodeDer(TAG.sequence, ...parts);
const oid = (name: keyof typeof OIDS): Buffer => encodeDer(TAG.oid, Buffer.from(OIDS[name], "hex"));
const derTrue = encodeDer(TAG.boolean, Uint8Array.of(0xff));

/** Creates a key and a version 3 certificate for it (RFC 5280, section 4.1). */
export function issueCertificate(request: CertificateRequest): Certified {
  const { use, years, issuer } = request;
  const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "prime256v1" });
  const key = privateKey.export({ type: "pkcs8", format: "pem" }).toString();
  const signingKey = issuer?.key ?? key;
  const algorithm = sequence(oid("ecdsaWithSha256"));
  const extensions = sequence(
    extension("subjectKeyIdentifier", encodeDer(TAG.octets, keyId(publicKey))),
    extension(
      "authorityKeyIdentifier",
      sequence(encodeDer(0x80, keyId(createPublicKey(signingKey)))),
    ),
    ...usageExtensions(request),
  );
  const body = sequence(
    encodeDer(0xa0, encodeDer(TAG.integer, Uint8Array.of(2))),
    encodeDer(TAG.integer, Uint8Array.of(1), randomBytes(15)),
    algorithm,
    nameOf(issuer === undefined ? use : "authority"),
    sequence(time(Date.now() - dayMs), time(Date.now() + years * 365 * dayMs)),
    nameOf(use),
    publicKey.export({ type: "spki", format: "der" }),
    encodeDer(0xa3, extensions),
  );
  const signature = encodeDer(TAG.bits, Uint8Array.of(0), sign("sha256", body, signingKey));
  return { cert: new X509Certificate(sequence(body, algorithm, signature)).toString(), key };
}

function usageExtensions({ use, hosts = [] }: CertificateRequest): readonly Buffer[] {
  if (use === "client") return [extension("extendedKeyUsage", sequence(oid("clientAuth")))];
  if (use === "node") {
    return [
      extension("extendedKeyUsage", sequence(oid("serverAuth"), oid("clientAuth"))),
      extension("subjectAltName", sequence(...[...new Set(hosts)].map(alternativeName))),
    ];
  }
  const signsCertificatesAndLists = encodeDer(TAG.bits, Uint8Array.of(1, 0b110));
  return [
    extension("basicConstraints", sequence(derTrue), "critical"),
    extension("keyUsage", signsCertificatesAndLists, "critical"),
  ];
}

function extension(name: keyof typeof OIDS, value: Buffer, critical?: "critical"): Buffer {
  return sequence(oid(name), ...(critical ? [derTrue] : []), encodeDer(TAG.octets, value));
}

/** The name has no common name, which `etcd serve` would take for a user. */
function nameOf(use: CertificateRequest["use"]): Buffer {
  const text = encodeDer(TAG.utf8, Buffer.from(use === "node" ? "d-engine" : `d-engine ${use}`));
  return sequence(encodeDer(TAG.set, sequence(oid("organization"), text)));
}

function keyId(publicKey: KeyObject): Buffer {
  const encoded = publicKey.export({ type: "spki", format: "der" });
  return createHash("sha256").update(encoded).digest().subarray(0, 20);
}

function time(wallMs: number): Buffer {
  const text = new Date(wallMs).toISOString().replace(/[-:T]|\.\d+/g, "");
  return text < "2050"
    ? encodeDer(TAG.utcTime, Buffer.from(text.slice(2)))
    : encodeDer(TAG.generalizedTime, Buffer.from(text));
}

function alternativeName(host: string): Buffer {
  if (isIP(host) === 0) return encodeDer(0x82, Buffer.from(host));
  return encodeDer(0x87, isIP(host) === 4 ? ipv4Bytes(host) : ipv6Bytes(host));
}

function ipv4Bytes(address: string): Buffer {
  return Buffer.from(address.split(".").map(Number));
}

function ipv6Bytes(host: string): Buffer {
  const { address } = new SocketAddress({ address: host, family: "ipv6" });
  const bytesOf = (group: string): Buffer =>
    group.includes(".") ? ipv4Bytes(group) : Buffer.from(group.padStart(4, "0"), "hex");
  const [head, tail] = [...address.split("::"), ""].map((half) =>
    Buffer.concat(half === "" ? [] : half.split(":").map(bytesOf)),
  ) as [Buffer, Buffer];
  return Buffer.concat([head, Buffer.alloc(16 - head.length - tail.length), tail]);
}

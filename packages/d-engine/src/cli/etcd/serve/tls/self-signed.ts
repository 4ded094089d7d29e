import { generateKeyPairSync, randomBytes, sign, X509Certificate } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { isIP, SocketAddress } from "node:net";
import { join } from "node:path";
import { encodeDer, TAG } from "./der.js";

const dayMs = 24 * 3_600_000;

/**
 * Returns the files of a self-signed certificate for `hosts`, as etcd's `--auto-tls` does. Creates
 * them in `folder` unless it has a certificate that is valid for at least another day.
 */
export function selfSignedFiles(
  folder: string,
  hosts: readonly string[],
  years: number,
): { readonly cert: string; readonly key: string } {
  const files = { cert: join(folder, "cert.pem"), key: join(folder, "key.pem") };
  if (existsSync(files.cert) && existsSync(files.key) && isCurrent(files.cert)) return files;
  const { cert, key } = selfSigned(hosts, years);
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  // The certificate appears last and in one step, so a crash cannot leave a mismatched pair.
  rmSync(files.cert, { force: true });
  writeFileSync(files.key, key, { mode: 0o600, flush: true });
  writeFileSync(`${files.cert}.new`, cert, { flush: true });
  renameSync(`${files.cert}.new`, files.cert);
  return files;
}

function isCurrent(path: string): boolean {
  return Date.parse(new X509Certificate(readFileSync(path)).validTo) > Date.now() + dayMs;
}

const sequence = (...parts: readonly Uint8Array[]): Buffer => encodeDer(TAG.sequence, ...parts);
const oid = (hex: string): Buffer => encodeDer(TAG.oid, Buffer.from(hex, "hex"));

/** Builds a version 3 certificate (RFC 5280, section 4.1). */
function selfSigned(hosts: readonly string[], years: number) {
  const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "prime256v1" });
  const ecdsaWithSha256 = sequence(oid("2a8648ce3d040302"));
  const organization = sequence(oid("55040a"), encodeDer(TAG.utf8, Buffer.from("d-engine")));
  const name = sequence(encodeDer(TAG.set, organization));
  const names = sequence(...[...new Set(hosts)].map(alternativeName));
  const subjectAltName = sequence(oid("551d11"), encodeDer(TAG.octets, names));
  const body = sequence(
    encodeDer(0xa0, encodeDer(TAG.integer, Uint8Array.of(2))),
    encodeDer(TAG.integer, Uint8Array.of(1), randomBytes(15)),
    ecdsaWithSha256,
    name,
    sequence(time(Date.now() - dayMs), time(Date.now() + years * 365 * dayMs)),
    name,
    publicKey.export({ type: "spki", format: "der" }),
    encodeDer(0xa3, sequence(subjectAltName)),
  );
  const signature = encodeDer(TAG.bits, Uint8Array.of(0), sign("sha256", body, privateKey));
  return {
    cert: new X509Certificate(sequence(body, ecdsaWithSha256, signature)).toString(),
    key: privateKey.export({ type: "pkcs8", format: "pem" }),
  };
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

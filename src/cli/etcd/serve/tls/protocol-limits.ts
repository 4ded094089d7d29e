import { getCiphers, type SecureContextOptions } from "node:tls";
import type { TlsVersion } from "../../../../wire/rpc/client/client-tls.ts";
import type { EtcdFlags } from "../etcd-flags.ts";

/** The TLS versions and cipher suites that all connections are limited to. */
export interface ProtocolLimits {
  readonly minVersion: TlsVersion;
  readonly options: Pick<SecureContextOptions, "maxVersion" | "ciphers">;
}

/** As in Go, `--cipher-suites` does not restrict TLS 1.3. */
const TLS13_SUITES = [
  "TLS_AES_128_GCM_SHA256",
  "TLS_AES_256_GCM_SHA384",
  "TLS_CHACHA20_POLY1305_SHA256",
];

/** @throws ConfigError */
export function protocolLimits(flags: EtcdFlags): ProtocolLimits {
  const minVersion = versionOf(flags, "tls-min-version") ?? "1.2";
  const maxVersion = versionOf(flags, "tls-max-version") ?? "1.3";
  if (minVersion > maxVersion) {
    const problem = `is above ${flags.keyOf("tls-max-version")}`;
    throw flags.error("tls-min-version", problem, "lower it, or raise the maximum");
  }
  const versions = { maxVersion: `TLSv${maxVersion}` } as const;
  const suites = flags.get("cipher-suites");
  if (suites === undefined) return { minVersion, options: versions };
  if (minVersion === "1.3") {
    throw flags.error("cipher-suites", "cannot restrict TLS 1.3", "remove it, or allow TLS1.2");
  }
  const usable = suites.flatMap((suite) => opensslNames(flags, suite));
  if (usable.length === 0 && maxVersion === "1.2") {
    const fix = "add one such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256";
    throw flags.error("cipher-suites", "has no suite that Node.js offers for TLS 1.2", fix);
  }
  const ciphers = [...TLS13_SUITES, ...usable].join(":");
  return { minVersion: usable.length === 0 ? "1.3" : "1.2", options: { ...versions, ciphers } };
}

function versionOf(flags: EtcdFlags, flag: `tls-${"min" | "max"}-version`): TlsVersion | undefined {
  const text = flags.get(flag);
  if (text === undefined) return undefined;
  if (text === "TLS1.2" || text === "TLS1.3") return text.slice("TLS".length) as TlsVersion;
  throw flags.error(flag, `has the unknown version ${text}`, "use TLS1.2 or TLS1.3");
}

/** Translates the name of a TLS 1.2 suite. Omits RC4 and 3DES, which only Go still knows. */
function opensslNames(flags: EtcdFlags, suite: string): readonly string[] {
  const [, exchange, cipher = ""] = /^TLS_(RSA|ECDHE_RSA|ECDHE_ECDSA)_WITH_(.+)$/.exec(suite) ?? [];
  if (TLS13_SUITES.includes(suite) || /^(?:RC4_128|3DES_EDE_CBC)_SHA$/.test(cipher)) return [];
  const short = cipher.replace("AES_", "AES").replace("_CBC", "").replace("1305_SHA256", "1305");
  const name = (exchange === "RSA" ? short : `${exchange}_${short}`).replaceAll("_", "-");
  if (getCiphers().includes(name.toLowerCase())) return [name];
  const fix = "use names such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256";
  throw flags.error("cipher-suites", `has the unknown suite ${suite}`, fix);
}

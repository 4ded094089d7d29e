import type { EtcdFlags } from "../etcd-flags.ts";
import type { HonoredFlag } from "../flag-table.ts";
import type { EtcdUrl } from "../urls.ts";
import type { CertificateRules } from "./certificate-rules.ts";
import { RevocationList } from "./revocation-list.ts";

/** The names of the TLS flags for clients and for peers. */
export const SIDE_FLAGS = {
  client: {
    cert: "cert-file",
    key: "key-file",
    ca: "trusted-ca-file",
    auto: "auto-tls",
    auth: "client-cert-auth",
    crl: "client-crl-file",
    commonNames: "client-cert-allowed-cn",
    hostnames: "client-cert-allowed-hostname",
  },
  peer: {
    cert: "peer-cert-file",
    key: "peer-key-file",
    ca: "peer-trusted-ca-file",
    auto: "peer-auto-tls",
    auth: "peer-client-cert-auth",
    crl: "peer-crl-file",
    commonNames: "peer-cert-allowed-cn",
    hostnames: "peer-cert-allowed-hostname",
  },
} as const satisfies Record<string, Record<string, HonoredFlag>>;

export type Side = keyof typeof SIDE_FLAGS;

export interface KeyPairFiles {
  readonly cert: string;
  readonly key: string;
}

/** How the `https` URLs of one side are protected. */
export interface SideTls {
  readonly side: Side;
  /** `undefined` if the node must sign its own certificate. */
  readonly files: KeyPairFiles | undefined;
  readonly ca: string | undefined;
  /** Set if callers must present a certificate. */
  readonly rules: CertificateRules | undefined;
}

/**
 * Checks the TLS flags of one side against its URLs. Returns `undefined` if no URL has TLS. A flag
 * that restricts callers stops the start if no listener could enforce it.
 *
 * @throws ConfigError
 */
export function sideTls(
  flags: EtcdFlags,
  side: Side,
  { listened, others }: Readonly<Record<"listened" | "others", readonly EtcdUrl[]>>,
  warn: (line: string) => void,
): SideTls | undefined {
  const names = SIDE_FLAGS[side];
  const files = keyPair(flags, names.cert, names.key);
  const firstSet = (...some: readonly HonoredFlag[]) => some.find((flag) => flags.get(flag));
  const restriction = firstSet(names.auth, names.crl, names.commonNames, names.hostnames);
  const plain = listened.filter(({ isSecure }) => !isSecure).map(({ text }) => text);
  if (restriction !== undefined && plain.length === listened.length) {
    const problem = `cannot be enforced, because ${plain.join(",")} has no TLS`;
    throw flags.error(restriction, problem, `use https in --listen-${side}-urls, or remove it`);
  }
  if (plain.length > 0 && firstSet(names.cert, names.ca, names.auto) !== undefined) {
    warn(`the ${side} TLS flags do not apply to ${plain.join(", ")}: it is open to anyone`);
  }
  const secure = [...listened, ...others].find(({ isSecure }) => isSecure);
  if (secure === undefined) return undefined;
  if (files === undefined && flags.get(names.auto) !== true) {
    const fix = `set it and --${names.key}, or set --${names.auto}`;
    throw flags.error(names.cert, `is required for ${secure.text}`, fix);
  }
  // As in etcd, naming a CA is enough to require certificates.
  const demand = firstSet(names.auth, names.ca);
  if (demand === undefined && restriction !== undefined) {
    const problem = "cannot be enforced, because callers are not asked for a certificate";
    throw flags.error(restriction, problem, `set --${names.auth} and --${names.ca}`);
  }
  if (demand !== undefined && files === undefined && side === "peer") {
    const problem = `would refuse the self-signed certificates of ${flags.keyOf(names.auto)}`;
    throw flags.error(demand, problem, `set --${names.cert} and --${names.key}, or remove it`);
  }
  return { side, files, ca: flags.get(names.ca), rules: demand && rulesOf(flags, side) };
}

/** @throws ConfigError if only one of the two flags is set */
export function keyPair(
  flags: EtcdFlags,
  certFlag: HonoredFlag & `${string}cert-file`,
  keyFlag: HonoredFlag & `${string}key-file`,
): KeyPairFiles | undefined {
  const [cert, key] = [flags.get(certFlag), flags.get(keyFlag)];
  if (cert !== undefined && key !== undefined) return { cert, key };
  if (cert === undefined && key === undefined) return undefined;
  const [given, missing] = cert === undefined ? [keyFlag, certFlag] : [certFlag, keyFlag];
  throw flags.error(given, `is set without --${missing}`, "set both or neither");
}

function rulesOf(flags: EtcdFlags, side: Side): CertificateRules {
  const names = SIDE_FLAGS[side];
  const allowedCommonNames = flags.get(names.commonNames);
  const allowedHostnames = flags.get(names.hostnames);
  if (allowedCommonNames !== undefined && allowedHostnames !== undefined) {
    const problem = `conflicts with ${flags.keyOf(names.hostnames)}`;
    throw flags.error(names.commonNames, problem, "remove one");
  }
  const crl = flags.get(names.crl);
  const isPeer = side === "peer";
  return {
    revocations: crl === undefined ? undefined : new RevocationList(crl),
    allowedCommonNames,
    allowedHostnames,
    checksAddress: isPeer && flags.get("peer-skip-client-san-verification") !== true,
    // kubeadm signs clients and members with one CA, so the chain alone does not tell them apart.
    refusesClients: isPeer && !allowedCommonNames && !flags.get("peer-client-cert-file"),
  };
}

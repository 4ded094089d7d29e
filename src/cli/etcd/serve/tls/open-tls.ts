import { join } from "node:path";
import {
  checkServerIdentity as checkHostName,
  type DetailedPeerCertificate,
  type PeerCertificate,
} from "node:tls";
import { EngineError, isEngineError } from "../../../../base/errors.ts";
import type { Logger } from "../../../../base/ports/logger.ts";
import { NodeSecurity, type TlsUse } from "../../../../member/server/security/node-security.ts";
import type { ListenerTls } from "../../../../member/server/wire/tls-types.ts";
import { refuseGarbledPath } from "../../../../platform/user-files/typed-path.ts";
import { UserFileError } from "../../../../platform/user-files/user-file.ts";
import type { EtcdFlags } from "../etcd-flags.ts";
import { callerRefusal, identityRefusal } from "./certificate-rules.ts";
import type { ProtocolLimits } from "./protocol-limits.ts";
import { selfSignedFiles } from "./self-signed.ts";
import { type KeyPairFiles, keyPair, SIDE_FLAGS, type SideTls } from "./tls-sides.ts";

export interface TlsSetup {
  readonly flags: EtcdFlags;
  readonly limits: ProtocolLimits;
  readonly dataDir: string;
  readonly logger: Logger;
}

/** The engine's TLS settings for connections to other members. */
export interface Dialing {
  readonly settings: Omit<Parameters<typeof NodeSecurity.open>[0], "clusterSecret">;
  readonly use: TlsUse;
}

/** The certificate of one side's listeners. It is reloaded when its files change. */
export interface OpenTls {
  readonly listener: ListenerTls;
  readonly files: KeyPairFiles;
  close(): void;
}

/**
 * Loads or creates the certificate for listeners on `hosts`.
 *
 * @throws EngineError `INVALID_REQUEST` if a file is unusable
 */
export async function openTls(
  setup: TlsSetup,
  tls: SideTls,
  hosts: readonly string[],
): Promise<OpenTls> {
  const { flags, limits } = setup;
  const { side, rules } = tls;
  const names = SIDE_FLAGS[side];
  try {
    rules?.revocations?.serials();
  } catch (error) {
    if (error instanceof UserFileError) {
      const problem = `names ${rules?.revocations?.path}, which ${error.problem}`;
      throw flags.error(names.crl, problem, error.fix);
    }
    const problem = `cannot be used (${(error as Error).message})`;
    throw flags.error(names.crl, problem, "specify a revocation list in DER or PEM");
  }
  const files = tls.files ?? signOwn(setup, tls, hosts);
  // The CA of the client side signs clients, and need not have signed the server.
  const checks =
    side === "peer" ? (["serverAuth", "untrusted"] as const) : (["serverAuth"] as const);
  const security = await openSecurity(setup, names, settingsOf(setup, tls, files), { checks });
  const server = security.server!;
  const listener: ListenerTls = {
    options: () => ({ ...server.options(), ...limits.options }),
    onRenewal: (renew) => server.onRenewal((context) => renew({ ...context, ...limits.options })),
    refusal:
      rules &&
      ((socket) =>
        callerRefusal(rules, socket.getPeerCertificate(true), socket.remoteAddress ?? "")),
  };
  return { listener, files, close: () => security.close() };
}

/**
 * Returns the settings with which this member calls the others, after checking their files.
 *
 * @throws EngineError `INVALID_REQUEST` if a file is unusable
 */
export async function dialing(setup: TlsSetup, tls: SideTls, own: KeyPairFiles): Promise<Dialing> {
  const names = { cert: "peer-client-cert-file", key: "peer-client-key-file" } as const;
  const separate = keyPair(setup.flags, names.cert, names.key);
  const settings = settingsOf(setup, tls, separate ?? own);
  if (separate !== undefined) {
    const flagNames = { ...SIDE_FLAGS.peer, ...names };
    (await openSecurity(setup, flagNames, settings, { checks: [] })).close();
  }
  const { rules } = tls;
  // A member that may not call this one must not be sent its data either.
  const checkServerIdentity = (host: string, shown: PeerCertificate): Error | undefined => {
    const reason = rules && identityRefusal(rules, shown as DetailedPeerCertificate);
    return reason === undefined ? checkHostName(host, shown) : new Error(reason);
  };
  // As in etcd, self-signed certificates encrypt, but nobody can verify them.
  const verification = { checkServerIdentity, rejectUnauthorized: tls.files !== undefined };
  const policy = { options: setup.limits.options, verification };
  const tlsClientAuth = tls.ca === undefined ? "none" : "require";
  return { settings: { ...settings, tlsClientAuth }, use: { checks: ["clientAuth"], policy } };
}

function settingsOf({ limits }: TlsSetup, { ca, rules }: SideTls, files: KeyPairFiles) {
  return {
    tlsCert: files.cert,
    tlsKey: files.key,
    tlsCa: ca ?? "",
    tlsClientAuth: rules === undefined ? "none" : "require",
    tlsMinVersion: limits.minVersion,
  } as const;
}

function signOwn({ flags, dataDir }: TlsSetup, { side }: SideTls, hosts: readonly string[]) {
  const years = flags.get("self-signed-cert-validity") ?? 1;
  if (years < 1 || years > 1_000) {
    throw flags.error("self-signed-cert-validity", `is ${years}`, "use 1 to 1000 years");
  }
  const folder = join(dataDir, "fixtures", side);
  refuseGarbledPath(dataDir);
  try {
    return selfSignedFiles(folder, hosts, years);
  } catch (error) {
    const problem = `cannot keep its certificate in ${folder} (${(error as Error).message})`;
    throw flags.error(SIDE_FLAGS[side].auto, problem, "make it writable, or delete it");
  }
}

/** Opens the files. Messages about them name etcd's flags instead of d-engine's settings. */
async function openSecurity(
  { flags, logger }: TlsSetup,
  names: Readonly<Record<"cert" | "key" | "ca", string>>,
  settings: Dialing["settings"],
  use: TlsUse,
): Promise<NodeSecurity> {
  const renamed = (text: string): string =>
    text.replace(/\btls_(cert|key|ca)\b/g, (_, file: keyof typeof names) =>
      flags.keyOf(names[file]),
    );
  const renaming: Logger = {
    info: (message) => logger.info(renamed(message)),
    warn: (message) => logger.warn(renamed(message)),
    error: (message) => logger.error(renamed(message)),
  };
  try {
    return await NodeSecurity.open({ ...settings, clusterSecret: "" }, renaming, use);
  } catch (cause) {
    if (!isEngineError(cause)) throw cause;
    throw new EngineError(cause.code, renamed(cause.message), { cause });
  }
}

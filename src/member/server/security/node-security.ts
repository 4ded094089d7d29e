import { EngineError } from "../../../base/errors.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import { type RealTimer, realTime } from "../../../base/timing/real-time.ts";
import { files } from "../../../platform/threads/files.ts";
import {
  attachDialPolicy,
  type ClientTls,
  type DialPolicy,
  type TlsContext,
  tlsContextOf,
} from "../../../wire/rpc/client/client-tls.ts";
import { PeerWarnings } from "../../node/members/peer-warnings.ts";
import type { TlsMaterial } from "../wire/tls-types.ts";
import { type CertificateProblem, certificateProblems } from "./certificate-problems.ts";
import { PeerSecret } from "./peer-secret.ts";
import type { SecuritySettings } from "./security-settings.ts";
import { ServerTls } from "./server-tls.ts";
import { readTlsFiles } from "./tls-files.ts";

/** How often to check the certificate files for changes. */
const pollEveryMs = 5_000;
/** Warn daily once the certificate is this close to expiry. */
const warnBeforeMs = 14 * 24 * 3_600_000;
const warnEveryMs = 24 * 3_600_000;

export interface SecurityMetrics {
  /** The certificate's expiry time in Unix milliseconds, or `Infinity` without TLS. */
  readonly certificateEndsMs: number;
  /** Reload attempts that failed because the changed files were unusable. */
  readonly certificatesRefused: number;
}

/** Describes a certificate that has only some of a node's roles. @internal */
export interface TlsUse {
  /** The problems that matter in those roles. */
  readonly checks: readonly CertificateProblem["kind"][];
  readonly policy?: DialPolicy | undefined;
}

/** Holds a node's TLS configuration and cluster secret, for inbound and outbound connections. */
export class NodeSecurity {
  /** The cluster secret. Without it, any caller with a member's identity is trusted. */
  readonly secret: PeerSecret | undefined;
  /** The rate-limited log of failed handshakes with other nodes. */
  readonly handshakeWarnings: PeerWarnings;
  readonly #settings: SecuritySettings;
  readonly #logger: Logger;
  readonly #tlsUse: TlsUse | undefined;
  readonly #server: ServerTls | undefined;
  #tls: ClientTls = {};
  #context: TlsContext | undefined;
  /** Known problems of the certificate in use. */
  #problems: readonly CertificateProblem[] = [];
  #seen: string;
  #loggedProblem: string | undefined;
  #expiresMs = Number.POSITIVE_INFINITY;
  #warnedMs = Number.NEGATIVE_INFINITY;
  #timer: RealTimer | undefined;
  #reloading: Promise<void> | undefined;
  #refused = 0;
  #closed = false;

  private constructor(
    settings: SecuritySettings,
    logger: Logger,
    seen: string,
    material: TlsMaterial | undefined,
    use?: TlsUse,
  ) {
    this.#tlsUse = use;
    this.#settings = settings;
    this.#logger = logger;
    this.#seen = seen;
    this.handshakeWarnings = new PeerWarnings(logger, () => realTime.nowMs());
    this.secret =
      settings.clusterSecret === "" ? undefined : new PeerSecret(settings.clusterSecret);
    if (material === undefined) return;
    this.#server = new ServerTls(settings, material);
    this.#use(material);
    this.clientTls = () => this.#tls;
    this.#timer = realTime.setInterval(() => void this.#poll(), pollEveryMs).unref();
  }

  /** @throws EngineError `INVALID_REQUEST` if the TLS files are unusable */
  static async open(
    settings: SecuritySettings,
    logger: Logger,
    use?: TlsUse,
  ): Promise<NodeSecurity> {
    if (settings.tlsCert === "") return new NodeSecurity(settings, logger, "", undefined);
    const seen = await stampOf(settings);
    const material = await readTlsFiles(settings, realTime.wallMs());
    const problems = await problemsIn(use, settings, material);
    const security = new NodeSecurity(settings, logger, seen, material, use);
    // Only warn: there is no older certificate to fall back on, and this one may be good enough,
    // for example on a single node.
    security.#tolerate(problems);
    return security;
  }

  metrics(): SecurityMetrics {
    return { certificateEndsMs: this.#expiresMs, certificatesRefused: this.#refused };
  }

  /** TLS for the node's port, or `undefined` for plaintext. */
  get server(): ServerTls | undefined {
    return this.#server;
  }

  /** Returns the TLS context for a new connection to another node. */
  tlsFor(): TlsContext | undefined {
    return this.#context;
  }

  /** Returns the current TLS options for in-process clients. `undefined` for plaintext. */
  readonly clientTls: (() => ClientTls) | undefined;

  /**
   * Reloads the TLS files if any has changed; new connections then use them. If the new files are
   * unusable, logs the problem once and keeps the old certificate. Never rejects.
   */
  reload(): Promise<void> {
    if (this.#server === undefined || this.#closed) return Promise.resolve();
    // Run one reload at a time, so that reloads neither pile up nor finish out of order.
    this.#reloading ??= this.#reload(this.#server).finally(() => {
      this.#reloading = undefined;
    });
    return this.#reloading;
  }

  async #reload(server: ServerTls): Promise<void> {
    const seen = await stampOf(this.#settings);
    if (seen === this.#seen) return;
    try {
      const material = await readTlsFiles(this.#settings, realTime.wallMs());
      const problems = await problemsIn(this.#tlsUse, this.#settings, material);
      if (this.#closed) return;
      // A problem that the current certificate also has must not block renewal.
      const added = problems.find(({ kind }) => !this.#problems.some((old) => old.kind === kind));
      if (added !== undefined) throw new EngineError("INVALID_REQUEST", added.message);
      server.replace(material);
      this.#tolerate(problems);
      this.#use(material);
      this.#seen = seen;
      this.#loggedProblem = undefined;
      this.#logger.info("reloaded the TLS certificate; new connections will use it");
    } catch (error) {
      // Leave `#seen` unchanged and retry: the files may be only partly updated so far.
      this.#refused += 1;
      const problem = error instanceof Error ? error.message : String(error);
      if (this.#loggedProblem === problem) return;
      this.#loggedProblem = problem;
      this.#logger.error(`keeping the current TLS certificate: ${problem}`);
    }
  }

  async #poll(): Promise<void> {
    await this.reload();
    this.#warnOfExpiry();
  }

  /** Stops watching the files. Idempotent. */
  close(): void {
    this.#closed = true;
    realTime.clearInterval(this.#timer);
  }

  #use({ cert, key, ca, expiresMs }: TlsMaterial): void {
    const { tlsMinVersion: minVersion } = this.#settings;
    this.#tls = { cert, key, minVersion, ...(ca === undefined ? {} : { ca }) };
    if (this.#tlsUse?.policy !== undefined) attachDialPolicy(this.#tls, this.#tlsUse.policy);
    this.#context = tlsContextOf(this.#tls);
    this.#expiresMs = expiresMs;
    this.#warnOfExpiry();
  }

  #tolerate(problems: readonly CertificateProblem[]): void {
    this.#problems = problems;
    for (const { message } of problems) this.#logger.warn(message);
  }

  #warnOfExpiry(): void {
    const expiresMs = this.#expiresMs;
    const nowMs = realTime.wallMs();
    if (expiresMs - nowMs > warnBeforeMs || nowMs - this.#warnedMs < warnEveryMs) return;
    this.#warnedMs = nowMs;
    const when = new Date(expiresMs).toISOString();
    this.#logger.warn(`the TLS certificate expires at ${when}; renew ${this.#settings.tlsCert}`);
  }
}

async function problemsIn(
  use: TlsUse | undefined,
  settings: SecuritySettings,
  material: TlsMaterial,
): Promise<readonly CertificateProblem[]> {
  const problems = await certificateProblems(settings, material);
  return problems.filter(({ kind }) => use?.checks.includes(kind) !== false);
}

/** Returns a fingerprint that changes whenever a TLS file is modified or replaced. */
async function stampOf({ tlsCert, tlsKey, tlsCa }: SecuritySettings): Promise<string> {
  const paths = [tlsCert, tlsKey, tlsCa].filter((path) => path !== "");
  const stamps = await Promise.all(
    paths.map((path) =>
      files.stat(path).then(
        ({ mtimeMs, size, ino }) => `${mtimeMs} ${size} ${ino}`,
        (error: NodeJS.ErrnoException) => error.code,
      ),
    ),
  );
  return stamps.join("\n");
}

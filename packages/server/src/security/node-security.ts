import { stat } from "node:fs/promises";
import type { ClientTls } from "@d-engine/client";
import { EngineError, type Logger } from "@d-engine/core";
import { PeerWarnings } from "@d-engine/node";
import { type TlsContext, tlsContextOf } from "@d-engine/rpc/http2";
import { type CertificateProblem, certificateProblems } from "./certificate-problems.js";
import { PeerSecret } from "./peer-secret.js";
import type { SecuritySettings } from "./security-settings.js";
import { ServerTls } from "./server-tls.js";
import { readTlsFiles, type TlsMaterial } from "./tls-files.js";

/** How often the files are looked at. */
const lookEveryMs = 5_000;
/** A certificate that is this near its end is told of once a day. */
const warnBeforeMs = 14 * 24 * 3_600_000;
const warnEveryMs = 24 * 3_600_000;

/** A reading of what an operator asks. */
export interface SecurityMetrics {
  /** When the certificate ends, in milliseconds since 1970; infinite without one. */
  readonly certificateEndsMs: number;
  /** Looks at changed files that could not be used. */
  readonly certificatesRefused: number;
}

/** How a node proves who it is and makes sure of others, on every connection it makes or takes. */
export class NodeSecurity {
  /** `undefined`: whoever gives a member's identity is believed. */
  readonly secret: PeerSecret | undefined;
  /** The rate-limited log of failed handshakes with other nodes. */
  readonly handshakeWarnings: PeerWarnings;
  readonly #settings: SecuritySettings;
  readonly #logger: Logger;
  readonly #server: ServerTls | undefined;
  #tls: ClientTls = {};
  #context: TlsContext | undefined;
  /** Known problems of the certificate in use. */
  #problems: readonly CertificateProblem[] = [];
  #seen: string;
  #told: string | undefined;
  #expiresMs = Number.POSITIVE_INFINITY;
  #warnedMs = Number.NEGATIVE_INFINITY;
  #timer: NodeJS.Timeout | undefined;
  #reloading: Promise<void> | undefined;
  #refused = 0;
  #closed = false;

  private constructor(
    settings: SecuritySettings,
    logger: Logger,
    seen: string,
    material: TlsMaterial | undefined,
  ) {
    this.#settings = settings;
    this.#logger = logger;
    this.#seen = seen;
    this.handshakeWarnings = new PeerWarnings(logger, () => performance.now());
    this.secret =
      settings.clusterSecret === "" ? undefined : new PeerSecret(settings.clusterSecret);
    if (material === undefined) return;
    this.#server = new ServerTls(settings, material);
    this.#take(material);
    this.clientTls = () => this.#tls;
    this.#timer = setInterval(() => void this.#look(), lookEveryMs).unref();
  }

  /** @throws EngineError `INVALID_REQUEST` for files that cannot be used */
  static async open(settings: SecuritySettings, logger: Logger): Promise<NodeSecurity> {
    if (settings.tlsCert === "") return new NodeSecurity(settings, logger, "", undefined);
    const seen = await stampOf(settings);
    const material = await readTlsFiles(settings, Date.now());
    const problems = await certificateProblems(settings, material);
    const security = new NodeSecurity(settings, logger, seen, material);
    // There is no older certificate to keep, and this one may be enough, for example on a single node.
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

  /** For a connection to another node that begins now. */
  tlsFor(): TlsContext | undefined {
    return this.#context;
  }

  /** The same, for clients of ours in this process; `undefined`: plaintext. */
  readonly clientTls: (() => ClientTls) | undefined;

  /**
   * Takes the files again if one of them has changed: connections that begin from then on use what
   * is in them. Files that cannot be used are told of once, and the former stay. Never rejects.
   */
  reload(): Promise<void> {
    if (this.#server === undefined || this.#closed) return Promise.resolve();
    // A slow disk must not pile them up, nor let an earlier one overtake.
    this.#reloading ??= this.#reload(this.#server).finally(() => {
      this.#reloading = undefined;
    });
    return this.#reloading;
  }

  async #reload(server: ServerTls): Promise<void> {
    const seen = await stampOf(this.#settings);
    if (seen === this.#seen) return;
    try {
      const material = await readTlsFiles(this.#settings, Date.now());
      const problems = await certificateProblems(this.#settings, material);
      if (this.#closed) return;
      // A problem that the current certificate shares evidently does not matter here, and must not block renewals.
      const added = problems.find(({ kind }) => !this.#problems.some((old) => old.kind === kind));
      if (added !== undefined) throw new EngineError("INVALID_REQUEST", added.message);
      server.replace(material);
      this.#tolerate(problems);
      this.#take(material);
      this.#seen = seen;
      this.#told = undefined;
      this.#logger.info("the certificate was replaced: connections from now on use the new one");
    } catch (error) {
      // Not taken as seen: files are written one after the other, and fit when all are there.
      this.#refused += 1;
      const problem = error instanceof Error ? error.message : String(error);
      if (this.#told === problem) return;
      this.#told = problem;
      this.#logger.error(`the certificate stays as it was: ${problem}`);
    }
  }

  async #look(): Promise<void> {
    await this.reload();
    this.#warnOfEnd();
  }

  /** Looks at the files no more. Idempotent. */
  close(): void {
    this.#closed = true;
    clearInterval(this.#timer);
  }

  #take({ cert, key, ca, expiresMs }: TlsMaterial): void {
    const { tlsMinVersion: minVersion } = this.#settings;
    this.#tls = { cert, key, minVersion, ...(ca === undefined ? {} : { ca }) };
    this.#context = tlsContextOf(this.#tls);
    this.#expiresMs = expiresMs;
    this.#warnOfEnd();
  }

  #tolerate(problems: readonly CertificateProblem[]): void {
    this.#problems = problems;
    for (const { message } of problems) this.#logger.warn(message);
  }

  #warnOfEnd(): void {
    const expiresMs = this.#expiresMs;
    const nowMs = Date.now();
    if (expiresMs - nowMs > warnBeforeMs || nowMs - this.#warnedMs < warnEveryMs) return;
    this.#warnedMs = nowMs;
    const when = new Date(expiresMs).toISOString();
    this.#logger.warn(`the certificate ends at ${when}: renew ${this.#settings.tlsCert}`);
  }
}

/** Differs when one of the files was written or replaced. */
async function stampOf({ tlsCert, tlsKey, tlsCa }: SecuritySettings): Promise<string> {
  const files = [tlsCert, tlsKey, tlsCa].filter((path) => path !== "");
  const stamps = await Promise.all(
    files.map((path) =>
      stat(path).then(
        ({ mtimeMs, size, ino }) => `${mtimeMs} ${size} ${ino}`,
        (error: NodeJS.ErrnoException) => error.code,
      ),
    ),
  );
  return stamps.join("\n");
}

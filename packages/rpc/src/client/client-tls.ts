import { createSecureContext, type SecureContext } from "node:tls";
import { EngineError, kindOfGiven, nameOfThrown } from "@d-engine/core";

/** How a client verifies nodes, and identifies itself. All values are in PEM format. */
export interface ClientTls {
  /**
   * The CA certificates to trust.
   * @defaultValue the CAs that Node.js trusts
   */
  readonly ca?: string | Uint8Array | undefined;
  /** The client's own certificate, if nodes require one. Give the `key`, too. */
  readonly cert?: string | Uint8Array | undefined;
  readonly key?: string | Uint8Array | undefined;
  /**
   * The name that the certificates of nodes must be valid for.
   * @defaultValue the host of each address
   */
  readonly serverName?: string | undefined;
  /**
   * The oldest version of TLS to accept.
   * @defaultValue "1.2"
   */
  readonly minVersion?: TlsVersion | undefined;
}

/** A version of TLS. */
export type TlsVersion = "1.2" | "1.3";

/**
 * Checked, ready for every connection.
 * @internal
 */
export interface TlsContext {
  readonly context: SecureContext;
  readonly serverName: string | undefined;
}

/** What connections are made with, as of now. */
export interface TlsSource {
  /** For a connection that begins. The same object as long as nothing has changed. */
  current(): TlsContext;
  /** Why what was given last cannot be used, so that what came before still is. */
  readonly problem: string | undefined;
}

/**
 * `undefined` for plaintext. What a function gives first is checked at once, later ones when a
 * connection is made.
 *
 * @throws EngineError `INVALID_REQUEST` for what cannot be read, or does not belong together
 * @internal
 */
export function tlsSourceOf(
  tls: boolean | ClientTls | (() => ClientTls) | undefined,
): TlsSource | undefined {
  if (typeof tls === "function") return new RenewedTls(tls);
  const context = tlsContextOf(tls);
  return context && { current: () => context, problem: undefined };
}

class RenewedTls implements TlsSource {
  readonly #ask: () => ClientTls;
  #given: ClientTls;
  #context: TlsContext;
  #problem: string | undefined;

  constructor(ask: () => ClientTls) {
    this.#ask = () => asked(ask);
    this.#given = this.#ask();
    this.#context = contextOfClient(this.#given);
  }

  get problem(): string | undefined {
    return this.#problem;
  }

  current(): TlsContext {
    try {
      const given = this.#ask();
      if (given !== this.#given) {
        this.#given = given;
        this.#problem = undefined;
        this.#context = contextOfClient(given);
      }
    } catch (error) {
      this.#problem = error instanceof Error ? error.message : String(error);
    }
    return this.#context;
  }
}

/** @throws EngineError `INVALID_REQUEST`, without what may be secret */
function asked(ask: () => ClientTls): ClientTls {
  try {
    return ask();
  } catch (error) {
    throw bad(`the function given as tls threw ${nameOfThrown(error)}`);
  }
}

const names: ReadonlySet<string> = new Set(["ca", "cert", "key", "serverName", "minVersion"]);

/**
 * What connections are made with; `undefined` for plaintext.
 *
 * @throws EngineError `INVALID_REQUEST` for what cannot be read, or does not belong together
 * @internal
 */
export function tlsContextOf(tls: boolean | ClientTls | undefined): TlsContext | undefined {
  if (tls === undefined || tls === false) return undefined;
  return contextOfClient(tls === true ? {} : tls);
}

function contextOfClient(given: ClientTls): TlsContext {
  if (typeof given !== "object" || given === null || given instanceof Promise) {
    throw bad(
      `tls must be true, false, an object or a function that gives one, got ${kindOfGiven(given)}`,
    );
  }
  const unknown = Object.keys(given).find((name) => !names.has(name));
  if (unknown !== undefined)
    throw bad(`tls.${unknown} is not an option; use ${[...names].join(", ")}`);
  const { ca, cert, key, serverName, minVersion = "1.2" } = given;
  if ((cert === undefined) !== (key === undefined)) {
    throw bad("tls.cert and tls.key belong together: give both or neither");
  }
  if (minVersion !== "1.2" && minVersion !== "1.3") {
    throw bad(`tls.minVersion must be "1.2" or "1.3", got ${JSON.stringify(minVersion)}`);
  }
  const context = contextOf("tls", {
    ...(ca === undefined ? {} : { ca: pem(ca) }),
    ...(cert === undefined || key === undefined ? {} : { cert: pem(cert), key: pem(key) }),
    minVersion: `TLSv${minVersion}`,
  });
  return { context, serverName };
}

function contextOf(
  what: string,
  options: Parameters<typeof createSecureContext>[0],
): SecureContext {
  try {
    return createSecureContext(options);
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause);
    throw bad(`${what}: the certificate, key or CA cannot be used; PEM is expected: ${reason}`);
  }
}

function pem(given: string | Uint8Array): string | Buffer {
  return typeof given === "string" ? given : Buffer.from(given);
}

function bad(message: string): EngineError {
  return new EngineError("INVALID_REQUEST", message);
}

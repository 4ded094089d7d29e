import {
  type ConnectionOptions,
  createSecureContext,
  type SecureContext,
  type SecureContextOptions,
} from "node:tls";
import { EngineError } from "../../../base/errors.ts";
import { kindOfGiven, nameOfThrown } from "../../../base/thrown.ts";
import { userPem } from "../../../platform/user-files/user-text.ts";

/** TLS settings for a client. Certificates and keys are in PEM format. */
export interface ClientTls {
  /**
   * The CA certificates to trust: the contents of a PEM file, not its path.
   * @defaultValue the CAs that Node.js trusts
   */
  readonly ca?: string | Uint8Array | undefined;
  /** The client certificate, if the nodes require one. Requires `key`. */
  readonly cert?: string | Uint8Array | undefined;
  readonly key?: string | Uint8Array | undefined;
  /**
   * The host name to verify node certificates against.
   * @defaultValue the host of each address
   */
  readonly serverName?: string | undefined;
  /**
   * The minimum TLS version.
   * @defaultValue "1.2"
   */
  readonly minVersion?: TlsVersion | undefined;
}

/** A TLS protocol version. */
export type TlsVersion = "1.2" | "1.3";

/** TLS settings that only a node has, for its connections to other members. @internal */
export interface DialPolicy {
  readonly options: Pick<SecureContextOptions, "maxVersion" | "ciphers">;
  /** Replaces the usual checks of the other member's certificate. */
  readonly verification: Pick<ConnectionOptions, "checkServerIdentity" | "rejectUnauthorized">;
}

const policies = new WeakMap<ClientTls, DialPolicy>();

/** Attaches a policy to this very object, which keeps it out of the public options. @internal */
export function attachDialPolicy(tls: ClientTls, policy: DialPolicy): void {
  policies.set(tls, policy);
}

/** Validated TLS settings, reusable across connections. @internal */
export interface TlsContext {
  readonly context: SecureContext;
  readonly serverName: string | undefined;
  readonly verification?: DialPolicy["verification"] | undefined;
  /** Node.js silently accepts such a `ca`, for example a path, and then trusts no certificate. */
  readonly caIsNotPem?: boolean | undefined;
}

/** Supplies the current TLS settings. */
export interface TlsSource {
  /** Returns the context for a new connection: the same object until the settings change. */
  current(): TlsContext;
  /** Why the latest settings are invalid, in which case the previous ones stay in use. */
  readonly problem: string | undefined;
}

/**
 * Builds a `TlsSource`, or returns `undefined` for plaintext. If the settings are a function, its
 * first result is validated immediately, and later results on each new connection.
 *
 * @throws EngineError `INVALID_REQUEST` for malformed or inconsistent settings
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

/** @throws EngineError `INVALID_REQUEST`, whose message never contains a secret */
function asked(ask: () => ClientTls): ClientTls {
  try {
    return ask();
  } catch (error) {
    throw invalidTls(`the function given as tls threw ${nameOfThrown(error)}`);
  }
}

const names: ReadonlySet<string> = new Set(["ca", "cert", "key", "serverName", "minVersion"]);

/**
 * Validates TLS settings and builds their context. Returns `undefined` for plaintext.
 *
 * @throws EngineError `INVALID_REQUEST` for malformed or inconsistent settings
 * @internal
 */
export function tlsContextOf(tls: boolean | ClientTls | undefined): TlsContext | undefined {
  if (tls === undefined || tls === false) return undefined;
  return contextOfClient(tls === true ? {} : tls);
}

function contextOfClient(given: ClientTls): TlsContext {
  if (typeof given !== "object" || given === null || given instanceof Promise) {
    throw invalidTls(
      `tls must be true, false, an object or a function that returns one, got ${kindOfGiven(given)}`,
    );
  }
  const unknown = Object.keys(given).find((name) => !names.has(name));
  if (unknown !== undefined)
    throw invalidTls(`tls.${unknown} is not an option; use ${[...names].join(", ")}`);
  const { ca, cert, key, serverName, minVersion = "1.2" } = given;
  if ((cert === undefined) !== (key === undefined)) {
    throw invalidTls("tls.cert and tls.key must be set together");
  }
  if (minVersion !== "1.2" && minVersion !== "1.3") {
    throw invalidTls(`tls.minVersion must be "1.2" or "1.3", got ${JSON.stringify(minVersion)}`);
  }
  const policy = policies.get(given);
  const context = contextOf({
    ...policy?.options,
    ...(ca === undefined ? {} : { ca: pem(ca) }),
    ...(cert === undefined || key === undefined ? {} : { cert: pem(cert), key: pem(key) }),
    minVersion: `TLSv${minVersion}`,
  });
  const caIsNotPem = !!ca && !pem(ca).includes("-----BEGIN ");
  return { context, serverName, verification: policy?.verification, caIsNotPem };
}

function contextOf(options: SecureContextOptions): SecureContext {
  try {
    return createSecureContext(options);
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause);
    const name = (["cert", "key"] as const).find((one) => !isLoadable({ [one]: options[one] }));
    throw invalidTls(
      name === undefined
        ? `tls: cannot load the certificate, key or CA as PEM: ${reason}`
        : `cannot load tls.${name} as PEM: ${reason}; pass the contents of an unencrypted PEM file`,
    );
  }
}

function isLoadable(options: SecureContextOptions): boolean {
  try {
    createSecureContext(options);
    return true;
  } catch {
    return false;
  }
}

function pem(given: string | Uint8Array): string | Buffer {
  return typeof given === "string" ? given : Buffer.from(userPem(Buffer.from(given)));
}

function invalidTls(message: string): EngineError {
  return new EngineError("INVALID_REQUEST", message);
}

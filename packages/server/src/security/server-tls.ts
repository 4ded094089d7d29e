import type { SecureContextOptions, TLSSocket, TlsOptions } from "node:tls";
import type { SecuritySettings } from "./security-settings.js";
import type { TlsMaterial } from "./tls-files.js";

type Policy = Pick<SecuritySettings, "tlsClientAuth" | "tlsMinVersion">;

/** The TLS configuration of a listener. */
export interface ListenerTls {
  /** Returns the current options for `tls.createServer`. */
  options(): TlsOptions;
  /** Registers a callback for each renewed certificate. */
  onRenewal(listener: (context: SecureContextOptions) => void): void;
  /** Checks a caller after the handshake. Resolves to the reason for refusing it. Never rejects. */
  readonly refusal?: ((socket: TLSSocket) => Promise<string | undefined>) | undefined;
}

/** A node's own TLS configuration. Replacing the certificate keeps existing connections open. */
export class ServerTls implements ListenerTls {
  readonly #policy: Policy;
  readonly #listeners: ((context: SecureContextOptions) => void)[] = [];
  #context: SecureContextOptions;

  constructor(policy: Policy, material: TlsMaterial) {
    this.#policy = policy;
    this.#context = contextOptions(policy, material);
  }

  options(): TlsOptions {
    const requestCert = this.#policy.tlsClientAuth === "require";
    return { requestCert, rejectUnauthorized: requestCert, ...this.#context };
  }

  onRenewal(listener: (context: SecureContextOptions) => void): void {
    this.#listeners.push(listener);
  }

  /** Switches new connections to this certificate. */
  replace(material: TlsMaterial): void {
    this.#context = contextOptions(this.#policy, material);
    for (const listener of this.#listeners) listener(this.#context);
  }
}

function contextOptions(
  { tlsMinVersion }: Policy,
  { cert, key, ca }: TlsMaterial,
): SecureContextOptions {
  return { cert, key, minVersion: `TLSv${tlsMinVersion}`, ...(ca === undefined ? {} : { ca }) };
}

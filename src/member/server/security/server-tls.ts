import type { SecureContextOptions, TlsOptions } from "node:tls";
import type { ListenerTls, TlsMaterial } from "../wire/tls-types.ts";
import type { SecuritySettings } from "./security-settings.ts";

type Policy = Pick<SecuritySettings, "tlsClientAuth" | "tlsMinVersion">;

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

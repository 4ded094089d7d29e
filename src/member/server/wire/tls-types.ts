import type { SecureContextOptions, TLSSocket, TlsOptions } from "node:tls";

/** The TLS configuration of a listener. */
export interface ListenerTls {
  /** Returns the current options for `tls.createServer`. */
  options(): TlsOptions;
  /** Registers a callback for each renewed certificate. */
  onRenewal(listener: (context: SecureContextOptions) => void): void;
  /** Checks a caller after the handshake. Resolves to the reason for refusing it. Never rejects. */
  readonly refusal?: ((socket: TLSSocket) => Promise<string | undefined>) | undefined;
}

/** The validated contents of a node's TLS files. */
export interface TlsMaterial {
  readonly cert: Buffer;
  readonly key: Buffer;
  readonly ca: Buffer | undefined;
  /** The certificate's expiry time in Unix milliseconds. */
  readonly expiresMs: number;
}

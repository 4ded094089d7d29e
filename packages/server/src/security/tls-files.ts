import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import { readFile } from "node:fs/promises";
import { createSecureContext } from "node:tls";
import { userPem } from "@d-engine/client/internal";
import { EngineError } from "@d-engine/core";
import type { SecuritySettings } from "./security-settings.js";

/** The validated contents of a node's TLS files. */
export interface TlsMaterial {
  readonly cert: Buffer;
  readonly key: Buffer;
  readonly ca: Buffer | undefined;
  /** The certificate's expiry time in Unix milliseconds. */
  readonly expiresMs: number;
}

type Files = Pick<SecuritySettings, "tlsCert" | "tlsKey" | "tlsCa" | "tlsMinVersion">;

/**
 * Reads the TLS files and validates them as far as is possible without a connection.
 *
 * @throws EngineError `INVALID_REQUEST` with the setting, the file and a suggested fix
 */
export async function readTlsFiles(files: Files, wallMs: number): Promise<TlsMaterial> {
  const cert = await read("tls_cert", files.tlsCert);
  const key = await read("tls_key", files.tlsKey);
  const ca = files.tlsCa === "" ? undefined : await read("tls_ca", files.tlsCa);
  const certificate = parseCertificate("tls_cert", files.tlsCert, cert);
  const expiresMs = checkDates(files.tlsCert, certificate, wallMs);
  if (!certificate.checkPrivateKey(parseKey(files.tlsKey, key))) {
    throw bad(
      "tls_key",
      files.tlsKey,
      `does not match the certificate ${files.tlsCert}; use a matching certificate and key`,
    );
  }
  if (ca !== undefined) parseCertificate("tls_ca", files.tlsCa, ca);
  try {
    const minVersion = `TLSv${files.tlsMinVersion}` as const;
    createSecureContext({ cert, key, minVersion, ...(ca === undefined ? {} : { ca }) });
  } catch (cause) {
    throw bad("tls_cert", files.tlsCert, `cannot be used: ${messageOf(cause)}`, cause);
  }
  return { cert, key, ca, expiresMs };
}

async function read(setting: string, path: string): Promise<Buffer> {
  try {
    return Buffer.from(userPem(await readFile(path)));
  } catch (cause) {
    const { code = "unknown error" } = cause as NodeJS.ErrnoException;
    throw bad(
      setting,
      path,
      `cannot be read (${code}); specify a PEM file that the node can read`,
      cause,
    );
  }
}

function parseCertificate(setting: string, path: string, bytes: Buffer): X509Certificate {
  try {
    return new X509Certificate(bytes);
  } catch (cause) {
    throw bad(setting, path, `is not a PEM certificate: ${messageOf(cause)}`, cause);
  }
}

function parseKey(path: string, bytes: Buffer): KeyObject {
  try {
    return createPrivateKey(bytes);
  } catch (cause) {
    throw bad("tls_key", path, "is not an unencrypted PEM private key", cause);
  }
}

function checkDates(path: string, certificate: X509Certificate, wallMs: number): number {
  const { validFrom, validTo } = certificate;
  const expiresMs = Date.parse(validTo);
  if (wallMs > expiresMs) throw bad("tls_cert", path, `expired at ${validTo}; renew it`);
  if (wallMs < Date.parse(validFrom)) {
    throw bad("tls_cert", path, `is not valid until ${validFrom}; check this machine's clock`);
  }
  return expiresMs;
}

function bad(setting: string, path: string, problem: string, cause?: unknown): EngineError {
  return new EngineError("INVALID_REQUEST", `${setting} (${path}) ${problem}`, { cause });
}

function messageOf(cause: unknown): string {
  return cause instanceof Error ? cause.message : String(cause);
}

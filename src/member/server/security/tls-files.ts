import type { X509Certificate } from "node:crypto";
import { createSecureContext } from "node:tls";
import { EngineError } from "../../../base/errors.ts";
import { CERTIFICATE_FILE, KEY_FILE } from "../../../platform/user-files/pem-formats.ts";
import { type FileFormat, readUserFile } from "../../../platform/user-files/user-file.ts";
import type { TlsMaterial } from "../wire/tls-types.ts";
import type { SecuritySettings } from "./security-settings.ts";

type Files = Pick<SecuritySettings, "tlsCert" | "tlsKey" | "tlsCa" | "tlsMinVersion">;

/**
 * Reads the TLS files and validates them as far as is possible without a connection.
 *
 * @throws EngineError `INVALID_REQUEST` with the setting, the file and a suggested fix
 */
export async function readTlsFiles(files: Files, wallMs: number): Promise<TlsMaterial> {
  const { tlsCert, tlsKey, tlsCa } = files;
  const { pem: cert, first: certificate } = await read("tls_cert", tlsCert, CERTIFICATE_FILE);
  const { pem: key, key: privateKey } = await read("tls_key", tlsKey, KEY_FILE);
  const ca = tlsCa === "" ? undefined : (await read("tls_ca", tlsCa, CERTIFICATE_FILE)).pem;
  const expiresMs = checkDates(tlsCert, certificate, wallMs);
  if (!certificate.checkPrivateKey(privateKey)) {
    throw bad(
      "tls_key",
      tlsKey,
      `does not match the certificate ${tlsCert}; use a matching certificate and key`,
    );
  }
  try {
    const minVersion = `TLSv${files.tlsMinVersion}` as const;
    createSecureContext({ cert, key, minVersion, ...(ca === undefined ? {} : { ca }) });
  } catch (cause) {
    throw bad("tls_cert", tlsCert, `cannot be used: ${messageOf(cause)}`, cause);
  }
  return { cert, key, ca, expiresMs };
}

function read<T>(setting: string, path: string, format: FileFormat<T>): Promise<T> {
  return readUserFile(path, format, `${setting} (${path})`);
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

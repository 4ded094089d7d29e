import { X509Certificate } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { filesSync } from "../../../../platform/threads/files-sync.ts";
import { issueCertificate } from "../../../certificates/issue-certificate.ts";

const dayMs = 24 * 3_600_000;

/**
 * Returns the files of a self-signed certificate for `hosts`, as etcd's `--auto-tls` does. Creates
 * them in `folder` unless it has a certificate that is valid for at least another day.
 */
export function selfSignedFiles(
  folder: string,
  hosts: readonly string[],
  years: number,
): { readonly cert: string; readonly key: string } {
  const files = { cert: join(folder, "cert.pem"), key: join(folder, "key.pem") };
  if (existsSync(files.cert) && existsSync(files.key) && isCurrent(files.cert)) return files;
  const { cert, key } = issueCertificate({ use: "node", hosts, years });
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  // The certificate appears last and in one step, so a crash cannot leave a mismatched pair.
  filesSync.rm(files.cert, { force: true });
  writeFileSync(files.key, key, { mode: 0o600, flush: true });
  writeFileSync(`${files.cert}.new`, cert, { flush: true });
  renameSync(`${files.cert}.new`, files.cert);
  return files;
}

function isCurrent(path: string): boolean {
  return Date.parse(new X509Certificate(readFileSync(path)).validTo) > Date.now() + dayMs;
}

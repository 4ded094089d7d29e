import { randomBytes } from "node:crypto";
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { EngineError } from "../../base/errors.ts";
import { CERTIFICATE_FILE, KEY_FILE } from "../../platform/user-files/pem-formats.ts";
import { readUserFile } from "../../platform/user-files/user-file.ts";
import { type Certified, issueCertificate } from "../certificates/issue-certificate.ts";
import { readSecret } from "../credential-options.ts";
import { writePrivateFile } from "../private-file.ts";

/** The certificate authority and the secret, which all machines of a cluster depend on. */
export interface Authority extends Certified {
  readonly clusterSecret: string;
}

/** Reads the authority of an earlier run. Returns `undefined` if the folder is missing or empty. */
export async function readAuthority(folder: string): Promise<Authority | undefined> {
  if (!existsSync(folder) || isEmptyFolder(folder)) return undefined;
  if (!existsSync(join(folder, "cluster-secret"))) {
    const message = `${folder} has other files; set --out to a new folder, or to that of an earlier run`;
    throw new EngineError("INVALID_REQUEST", message);
  }
  const cert = await readUserFile(join(folder, "ca.pem"), CERTIFICATE_FILE);
  const key = await readUserFile(join(folder, "ca-key.pem"), KEY_FILE);
  if (!cert.first.checkPrivateKey(key.key)) {
    const message = `ca-key.pem does not match ca.pem in ${folder}; restore both from your copy`;
    throw new EngineError("INVALID_REQUEST", message);
  }
  const clusterSecret = await readSecret(join(folder, "cluster-secret"));
  return { cert: cert.pem.toString(), key: key.pem.toString(), clusterSecret };
}

function isEmptyFolder(path: string): boolean {
  try {
    return readdirSync(path).length === 0;
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    const message = `cannot list ${path} (${code}); set --out to a folder of your own`;
    throw new EngineError("INVALID_REQUEST", message, { cause });
  }
}

export function createAuthority(folder: string): Authority {
  const { cert, key } = issueCertificate({ use: "authority", years: 30 });
  const clusterSecret = randomBytes(32).toString("hex");
  writePrivateFile(join(folder, ".gitignore"), "*\n");
  writePrivateFile(join(folder, "ca-key.pem"), key);
  writePrivateFile(join(folder, "ca.pem"), cert);
  writePrivateFile(join(folder, "cluster-secret"), `${clusterSecret}\n`);
  return { cert, key, clusterSecret };
}

import { randomBytes, scrypt } from "node:crypto";

/** The result of scrypt for one salt. */
export interface DerivedKey {
  readonly salt: Buffer;
  readonly master: Buffer;
  /** Stored in the clear, to recognize a wrong secret. */
  readonly check: Buffer;
}

const [saltBytes, masterBytes, checkBytes] = [16, 32, 16];
/** Needs 16 MiB. More passes make up for the modest memory. */
const scryptCost = { N: 2 ** 14, r: 8, p: 5 };

/** A `backupKey`, or the lack of one. It remembers the last salt, because scrypt is slow. */
export class BackupKey {
  readonly isSet: boolean;
  readonly #given: string;
  /** A secret that comes from a file often ends with a newline, which is not part of it. */
  readonly #secret: string;
  #last: { readonly salt: Buffer; readonly derived: Promise<DerivedKey> } | undefined;
  /** The newest key that an object in the target has confirmed, or that was made for writing. */
  #shared: Promise<DerivedKey> | undefined;

  /** `secret` is empty if there is no key. */
  constructor(secret: string) {
    this.isSet = secret !== "";
    this.#given = secret;
    this.#secret = secret.replace(/[\r\n]+$/, "");
  }

  /** Reuses the salt of earlier objects, so that a restore needs scrypt only once. */
  forWriting(): Promise<DerivedKey> {
    this.#shared ??= this.#derive(randomBytes(saltBytes));
    return this.#shared;
  }

  /** Resolves to the master key, or to `undefined` if the secret does not match `check`. */
  async forReading(salt: Buffer, check: Buffer): Promise<Buffer | undefined> {
    if (!this.isSet) return undefined;
    const derived = this.#derive(salt);
    const found = await derived;
    if (!found.check.equals(check)) return undefined;
    this.#shared = derived;
    return found.master;
  }

  /** Like `forReading`, for version 0.3.0, which took a final newline for part of the secret. */
  async forOldBackup(salt: Buffer, check: Buffer): Promise<Buffer | undefined> {
    const master = await this.forReading(salt, check);
    if (master !== undefined || !this.isSet) return master;
    const secrets = new Set([this.#given, `${this.#secret}\n`, `${this.#secret}\r\n`]);
    secrets.delete(this.#secret);
    for (const secret of secrets) {
      const found = await derive(secret, salt);
      if (found.check.equals(check)) return found.master;
    }
    return undefined;
  }

  #derive(salt: Buffer): Promise<DerivedKey> {
    if (!this.#last?.salt.equals(salt)) this.#last = { salt, derived: derive(this.#secret, salt) };
    return this.#last.derived;
  }
}

function derive(secret: string, salt: Buffer): Promise<DerivedKey> {
  return new Promise((resolve, reject) => {
    scrypt(secret.normalize("NFC"), salt, masterBytes + checkBytes, scryptCost, (error, bytes) => {
      if (error) return reject(error);
      resolve({ salt, master: bytes.subarray(0, masterBytes), check: bytes.subarray(masterBytes) });
    });
  });
}

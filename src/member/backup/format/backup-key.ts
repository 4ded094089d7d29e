import { randomBytes, scrypt } from "node:crypto";
import { invariant } from "../../../base/invariant.ts";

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

/** The value of `backupKey`. An empty or missing secret stands for no encryption. */
export type BackupSecrets = string | readonly (string | undefined)[];

/** A list of several secrets as text, which is how the environment and resolved settings hold one. */
const jsonString = String.raw`"(?:[^"\\\u0000-\u001f]|\\["\\/bfnrt]|\\u[\da-fA-F]{4})*"`;
const jsonList = new RegExp(String.raw`^\[ *${jsonString}(?: *, *${jsonString})+ *\][\r\n]*$`);

export function secretsOf(given: BackupSecrets = ""): string[] {
  if (typeof given !== "string") return Array.from(given, (secret) => secret ?? "");
  return jsonList.test(given) ? JSON.parse(given) : [given];
}

/** Returns a text for which `secretsOf` gives the same secrets. */
export function secretsText(given: BackupSecrets): string {
  if (typeof given === "string") return given;
  return given.length > 1 ? JSON.stringify(secretsOf(given)) : (given[0] ?? "");
}

/** A `backupKey`, or the lack of one. The first secret encrypts, and all of them decrypt. */
export class BackupKey {
  /** Whether new objects are encrypted. */
  readonly isSet: boolean;
  /** Whether a restore may use a backup that is not encrypted. */
  readonly acceptsPlain: boolean;
  /** The key with only the first secret. A series that it cannot read must not be continued. */
  readonly first: BackupKey;
  readonly #secrets: readonly Secret[];

  constructor(given?: BackupSecrets) {
    const secrets = secretsOf(given);
    this.first = secrets.length > 1 ? new BackupKey(secrets.slice(0, 1)) : this;
    this.isSet = Boolean(secrets[0]);
    const own = this.first === this ? secrets : secrets.slice(1);
    this.#secrets = [
      ...(this.first === this ? [] : this.first.#secrets),
      ...own.filter((secret) => secret !== "").map((secret) => new Secret(secret)),
    ];
    this.acceptsPlain = secrets.length === 0 || secrets.includes("");
  }

  get canDecrypt(): boolean {
    return this.#secrets.length > 0;
  }

  forWriting(): Promise<DerivedKey> {
    invariant(this.isSet, "there is no secret to encrypt with");
    return this.#secrets[0]!.forWriting();
  }

  /** Resolves to the master key, or to `undefined` if no secret matches `check`. */
  async forReading(salt: Buffer, check: Buffer, isOld = false): Promise<Buffer | undefined> {
    for (const secret of this.#secrets) {
      const master = await (isOld
        ? secret.forOldBackup(salt, check)
        : secret.forReading(salt, check));
      if (master !== undefined) return master;
    }
    return undefined;
  }
}

/** Remembers the last salt, because scrypt is slow. */
class Secret {
  readonly #given: string;
  /** A secret that comes from a file often ends with a newline, which is not part of it. */
  readonly #secret: string;
  #last: { readonly salt: Buffer; readonly derived: Promise<DerivedKey> } | undefined;
  /** The newest key that an object in the target has confirmed, or that was made for writing. */
  #shared: Promise<DerivedKey> | undefined;

  constructor(secret: string) {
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
    const derived = this.#derive(salt);
    const found = await derived;
    if (!found.check.equals(check)) return undefined;
    this.#shared = derived;
    return found.master;
  }

  /** Like `forReading`, for version 0.3.0, which took a final newline for part of the secret. */
  async forOldBackup(salt: Buffer, check: Buffer): Promise<Buffer | undefined> {
    const master = await this.forReading(salt, check);
    if (master !== undefined) return master;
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

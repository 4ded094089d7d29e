import { types } from "node:util";
import { EngineError } from "../../../../base/errors.ts";
import type { Clock } from "../../../../base/ports/clock.ts";
import { abortable } from "../../../../base/timing/sleep.ts";

/** Credentials for S3, in the form that the AWS SDK uses. */
export interface BackupCredentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  /** The token that belongs to temporary credentials. */
  readonly sessionToken?: string | undefined;
  /** When temporary credentials end, as a `Date` or in ISO 8601. */
  readonly expiration?: Date | string | undefined;
}

/** Returns current credentials. The AWS SDK's credential providers have this type. */
export type BackupCredentialsProvider = () => BackupCredentials | Promise<BackupCredentials>;

/** Credentials that have been validated. They can be cloned into another thread. */
export interface S3Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
  readonly expiration?: Date;
}

/** Credentials or their source could not be used. Repeating the request to S3 would not help. */
export class CredentialsError extends EngineError {
  constructor(message: string, code: EngineError["code"] = "INVALID_REQUEST") {
    super(code, message, { outcome: "rejected" });
  }
}

export const CREDENTIALS_WAIT_MS = 20_000;
const fieldCharsMax = 16 * 1024;
const quotedCharsMax = 300;

/**
 * Returns a validated copy of `given`. `name` is its name in errors.
 *
 * @throws CredentialsError naming the field but never its value
 */
export function checkedCredentials(given: unknown, name: string): S3Credentials {
  if (typeof given !== "object" || given === null) {
    throw new CredentialsError(`${name} must be an object with accessKeyId and secretAccessKey`);
  }
  const fields = given as Readonly<Record<keyof BackupCredentials, unknown>>;
  const text = (field: keyof BackupCredentials): string => {
    const value = fields[field];
    // A value that comes from a file often ends with a newline.
    const trimmed = typeof value === "string" ? value.trim() : "";
    if (trimmed.length <= fieldCharsMax && /^[ -~]+$/.test(trimmed)) return trimmed;
    throw new CredentialsError(
      `${field} in ${name} must be a string of 1 to ${fieldCharsMax} printable ASCII characters`,
    );
  };
  const keys = { accessKeyId: text("accessKeyId"), secretAccessKey: text("secretAccessKey") };
  const credentials = fields.sessionToken ? { ...keys, sessionToken: text("sessionToken") } : keys;
  const end = fields.expiration ?? undefined;
  if (end === undefined) return credentials;
  const expiration = new Date(types.isDate(end) || typeof end === "string" ? end : Number.NaN);
  if (!Number.isNaN(expiration.getTime())) return { ...credentials, expiration };
  throw new CredentialsError(`expiration in ${name} must be a valid Date or an ISO 8601 string`);
}

/** Provides credentials. It should stop its work when `signal` aborts. */
export interface CredentialSource {
  /** Names the source in errors. */
  readonly name: string;
  ask(signal: AbortSignal): unknown;
}

/**
 * Asks `source` once, waits at most `CREDENTIALS_WAIT_MS`, and validates the result.
 *
 * @throws CredentialsError, or the reason of `signal`
 */
export async function askSource(
  source: CredentialSource,
  clock: Pick<Clock, "setTimer">,
  signal?: AbortSignal,
): Promise<S3Credentials> {
  signal?.throwIfAborted();
  const wait = new AbortController();
  const onAbort = (): void => wait.abort();
  signal?.addEventListener("abort", onAbort);
  const timer = clock.setTimer(CREDENTIALS_WAIT_MS, onAbort);
  try {
    const result = await abortable(Promise.resolve(source.ask(wait.signal)), wait.signal);
    return checkedCredentials(result, `the result of ${source.name}`);
  } catch (error) {
    signal?.throwIfAborted();
    if (error instanceof CredentialsError) throw error;
    const problem = wait.signal.aborted
      ? `gave no credentials within ${CREDENTIALS_WAIT_MS} ms; check what it waits for`
      : `failed to give credentials: ${describe(error)}`;
    // Without `cause`, which a logger would print in full.
    throw new CredentialsError(`${source.name} ${problem}`, "STORAGE_IO_ERROR");
  } finally {
    timer.cancel();
    signal?.removeEventListener("abort", onAbort);
  }
}

/** The source for a function in `backupCredentials`. */
export function functionSource(provider: BackupCredentialsProvider): CredentialSource {
  // The SDK's providers would take the signal for their options.
  return { name: "backupCredentials", ask: () => provider() };
}

/** Prepares foreign text for a message: removes `secrets` and anything else that looks like a key. */
export function withoutSecrets(text: string, secrets: readonly string[] = []): string {
  return secrets
    .reduce((rest, secret) => (secret === "" ? rest : rest.replaceAll(secret, "(not shown)")), text)
    .replace(/[A-Za-z\d+/=]{20,}/g, "(not shown)")
    .replace(/\p{Cc}+/gu, " ")
    .slice(0, quotedCharsMax);
}

function describe(error: unknown): string {
  const { name, message } = Object(error) as Partial<Error>;
  // The message of a failed `JSON.parse` quotes its input.
  if (name === "SyntaxError") return name;
  return withoutSecrets(typeof error === "string" ? error : String(message ?? "no reason given"));
}

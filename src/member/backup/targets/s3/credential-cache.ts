import type { Clock } from "../../../../base/ports/clock.ts";
import { abortable } from "../../../../base/timing/sleep.ts";
import {
  askSource,
  type BackupCredentials,
  type BackupCredentialsProvider,
  type CredentialSource,
  CredentialsError,
  checkedCredentials,
  functionSource,
  type S3Credentials,
} from "./backup-credentials.ts";
import { type RoleClock, roleSource } from "./role-source.ts";
import { readVariable, type Variables } from "./s3-account.ts";

export interface CredentialSetup {
  /** The `backupCredentials` setting, which takes precedence over the variables. */
  readonly given?: BackupCredentials | BackupCredentialsProvider | undefined;
  /** The `backupRegion` setting. */
  readonly region?: string | undefined;
  /** Read at every request, so that changes take effect. */
  readonly variables: Variables;
  readonly clock: RoleClock & Pick<Clock, "wallMs">;
}

/** Credentials, and the name of their source unless they are from `AWS_ACCESS_KEY_ID`. */
export interface SourcedCredentials extends S3Credentials {
  readonly source?: string;
}

/** The state for one source. `id` changes when the variables select another role or endpoint. */
interface Slot {
  readonly id: string;
  cached?: Cached | undefined;
  asking?: { readonly result: Promise<Cached>; readonly signal: AbortSignal } | undefined;
}

interface Cached {
  readonly credentials: SourcedCredentials;
  /** From then on, a request starts a renewal but does not wait for it. */
  renewAtMs: number;
  /** From then on, a request waits for new credentials. */
  readonly endMs: number;
}

const renewAheadMs = 5 * 60_000;
const endAheadMs = 10_000;
/** Revoked credentials get only `AccessDenied`, which does not cause a renewal. */
const renewEveryMsMax = 15 * 60_000;
const renewRetryMs = 10_000;
/** Keeps a source that returns expired credentials from being asked at every request. */
const lifeMsMin = 1_000;

/**
 * Finds the credentials for each request, and caches those of a function or a role. It sets no
 * timer for renewals, so it needs no closing and an idle engine asks for nothing.
 */
export class CredentialCache {
  readonly #setup: CredentialSetup;
  #slot: Slot | undefined;

  constructor(setup: CredentialSetup) {
    this.#setup = setup;
  }

  /** @throws CredentialsError, or the reason of `signal` */
  async get(signal: AbortSignal): Promise<SourcedCredentials> {
    const { given, variables, region = "", clock } = this.#setup;
    if (typeof given === "function") return await this.#from(functionSource(given), "", signal);
    const source = "backupCredentials";
    if (given !== undefined) return { ...checkedCredentials(given, source), source };
    const accessKeyId = readVariable(variables, "AWS_ACCESS_KEY_ID");
    const secretAccessKey = readVariable(variables, "AWS_SECRET_ACCESS_KEY");
    if (accessKeyId !== undefined && secretAccessKey !== undefined) {
      const sessionToken = readVariable(variables, "AWS_SESSION_TOKEN");
      return { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) };
    }
    const role = roleSource(variables, region, clock);
    if (role !== undefined) return await this.#from(role, role.id, signal);
    throw new CredentialsError(
      `${accessKeyId === undefined ? "AWS_ACCESS_KEY_ID" : "AWS_SECRET_ACCESS_KEY"} is not set, ` +
        "and there is no web identity or container role; set it, or pass backupCredentials in code",
    );
  }

  /** Replaces credentials that S3 has refused. Resolves to `undefined` if there are no others. */
  async replace(
    refused: SourcedCredentials,
    signal: AbortSignal,
  ): Promise<SourcedCredentials | undefined> {
    // A concurrent request may have replaced them already.
    if (this.#slot?.cached?.credentials === refused) this.#slot.cached = undefined;
    const next = await this.get(signal);
    const fields = ["accessKeyId", "secretAccessKey", "sessionToken"] as const;
    return fields.every((field) => next[field] === refused[field]) ? undefined : next;
  }

  async #from(source: CredentialSource, id: string, signal: AbortSignal) {
    if (this.#slot?.id !== id) this.#slot = { id };
    const slot = this.#slot;
    const { cached } = slot;
    const nowMs = this.#setup.clock.wallMs();
    if (cached !== undefined && nowMs < cached.endMs) {
      if (nowMs >= cached.renewAtMs) {
        cached.renewAtMs = nowMs + renewRetryMs;
        // A source that keeps failing is reported once the cached credentials have ended.
        this.#ask(slot, source, signal).result.catch(() => undefined);
      }
      return cached.credentials;
    }
    for (;;) {
      const asking = this.#ask(slot, source, signal);
      try {
        return (await abortable(asking.result, signal)).credentials;
      } catch (error) {
        // Ask again only if the caller that started the shared attempt has canceled it.
        if (signal.aborted || !asking.signal.aborted) throw error;
      }
    }
  }

  /** Starts an attempt, or joins the one in flight. */
  #ask(slot: Slot, source: CredentialSource, signal: AbortSignal): NonNullable<Slot["asking"]> {
    if (slot.asking !== undefined) return slot.asking;
    const { clock } = this.#setup;
    const result = askSource(source, clock, signal)
      .then((credentials) => {
        slot.cached = toCache({ ...credentials, source: source.name }, clock.wallMs());
        return slot.cached;
      })
      .finally(() => {
        slot.asking = undefined;
      });
    slot.asking = { result, signal };
    return slot.asking;
  }
}

function toCache(credentials: SourcedCredentials, nowMs: number): Cached {
  const expiresAtMs = credentials.expiration?.getTime() ?? Number.POSITIVE_INFINITY;
  const lifeMs = Math.max(lifeMsMin, expiresAtMs - nowMs);
  const freshMs = lifeMs - Math.min(renewAheadMs, lifeMs / 2);
  return {
    credentials,
    renewAtMs: nowMs + Math.min(renewEveryMsMax, freshMs),
    endMs: nowMs + lifeMs - Math.min(endAheadMs, lifeMs / 4),
  };
}

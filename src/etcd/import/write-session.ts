import { EngineError, isEngineError } from "../../base/errors.ts";
import type { ClientSession } from "../../client/api/sessions/client-session.ts";
import type { TxnCommand } from "../../wire/codec/kv-command.ts";

/** The parts of a client session that the import uses. */
export type Session = Pick<ClientSession, "execute" | "settle" | "close">;

/** The result of a write: the revision after it, and whether its compares succeeded. */
export interface Written {
  readonly succeeded: boolean;
  readonly revision: number;
}

/** Sends writes through an exactly-once session, so each takes effect at most once. */
export class WriteSession {
  readonly #open: () => Promise<Session>;
  #session: Promise<Session> | undefined;

  constructor(open: () => Promise<Session>) {
    this.#open = open;
  }

  async write(txn: TxnCommand): Promise<Written> {
    const session = await this.#current();
    return await session.execute(txn);
  }

  /** Resolves once every unanswered write has either been applied or can never be applied. */
  async settle(): Promise<void> {
    try {
      await (await this.#current()).settle();
    } catch (error) {
      // An expired session also counts as settled, because the store rejects its writes.
      if (!isEngineError(error, "SESSION_EXPIRED")) throw unavailable(error);
      this.#session = undefined;
    }
  }

  async close(): Promise<void> {
    const session = await this.#session?.catch(() => undefined);
    await session?.close();
  }

  async #current(): Promise<Session> {
    this.#session ??= this.#open();
    try {
      return await this.#session;
    } catch (error) {
      this.#session = undefined;
      throw unavailable(error);
    }
  }
}

/** Maps all retryable errors to `CLUSTER_UNAVAILABLE`, the only code that the import retries. */
function unavailable(error: unknown): unknown {
  if (!isEngineError(error) || final.has(error.code)) return error;
  return new EngineError("CLUSTER_UNAVAILABLE", error.message, { cause: error });
}

const final: ReadonlySet<string> = new Set([
  "INVALID_REQUEST",
  "PERMISSION_DENIED",
  "UNAUTHENTICATED",
  "CLOSED",
]);

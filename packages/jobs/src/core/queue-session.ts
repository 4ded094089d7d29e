import type { ClientSession, EngineClient } from "@d-engine/client";
import { AbstractKvClient } from "@d-engine/client/internal";
import { internalsOf } from "@d-engine/coordination/internal";
import { type Clock, EngineError, isEngineError, type Timer } from "@d-engine/core";

/** The session is closed once it has been unused for this long, so an idle queue costs nothing. */
const idleMs = 10_000;

/** The exactly-once session through which all queues of a client write. Opened on demand. */
export class QueueSession {
  readonly #client: EngineClient;
  readonly #clock: Clock;
  #session: ClientSession | undefined;
  #opening: Promise<ClientSession> | undefined;
  #users = 0;
  #wasUsed = false;
  #idleTimer: Timer | undefined;

  constructor(client: EngineClient) {
    this.#client = client;
    this.#clock = AbstractKvClient.clockOf(client);
    // The timer of a remote client would keep the process alive.
    internalsOf(client).onClose?.(() => this.#idleTimer?.cancel());
  }

  /**
   * Calls `write` with an open session. If the session turns out to have expired before the write
   * was sent, calls it once more with a new one, so `write` must commit at most once.
   */
  async use<T>(write: (session: EngineClient) => Promise<T>): Promise<T> {
    this.#users += 1;
    try {
      return await write(this.#current ?? (await this.#open()));
    } catch (error) {
      if (!isEngineError(error, "SESSION_EXPIRED") || error.outcome !== "rejected") throw error;
      return await write(this.#current ?? (await this.#open()));
    } finally {
      this.#users -= 1;
      this.#wasUsed = true;
    }
  }

  get #current(): ClientSession | undefined {
    return this.#session?.expired.aborted ? undefined : this.#session;
  }

  #open(): Promise<ClientSession> {
    this.#opening ??= this.#client
      .openSession()
      .then((session) => {
        // A write that is in flight when a handler blocks must still get its result.
        session.outlastBlocks();
        this.#session = session;
        this.#closeWhenIdle();
        return session;
      }, notSent)
      .finally(() => {
        this.#opening = undefined;
      });
    return this.#opening;
  }

  #closeWhenIdle(): void {
    this.#idleTimer?.cancel();
    this.#wasUsed = false;
    this.#idleTimer = this.#clock.setTimer(idleMs, () => {
      if (this.#wasUsed || this.#users > 0) return this.#closeWhenIdle();
      void this.#session?.close();
      this.#session = undefined;
    });
  }
}

/** The outcome of the session's grant may be unknown, but the write has certainly had no effect. */
function notSent(cause: unknown): never {
  if (!isEngineError(cause) || cause.outcome === "rejected") throw cause;
  const message = "the store did not respond in time; the write was not sent";
  throw new EngineError(cause.code === "CLOSED" ? "CLOSED" : "CLUSTER_UNAVAILABLE", message, {
    cause,
    outcome: "rejected",
  });
}

const sessions = new WeakMap<EngineClient, QueueSession>();

/** Returns the session of `client`. The clients of one engine share it. */
export function sessionOf(client: EngineClient): QueueSession {
  const owner = internalsOf(client).leaseOwner ?? client;
  const session = sessions.get(owner) ?? new QueueSession(owner);
  sessions.set(owner, session);
  return session;
}

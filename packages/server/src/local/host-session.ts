import { type CallOptions, type ClientSession, SESSION_DEFAULTS } from "@d-engine/client";
import type { AbstractKvClient, KvWriteOutcome } from "@d-engine/client/internal";
import {
  abortable,
  type Clock,
  checkTimeout,
  EngineError,
  isEngineError,
  type Timer,
} from "@d-engine/core";

/*
 * A process's first session closes right after its writes, so that a script leaves nothing behind.
 * A process that writes again later keeps its session, or each of its writes would cost two more:
 * one to open a session and one to close it. The long TTL keeps time entries rare.
 */
const firstSession: Lifetime = { ttlMs: SESSION_DEFAULTS.ttlMs, idleMs: 1_000 };
const laterSession: Lifetime = { ttlMs: 60 * 60_000, idleMs: 5 * 60_000 };
/** How long a write is retried by default. */
const writeTimeoutMs = SESSION_DEFAULTS.ttlMs;
/** How long a closing engine tries to end an idle session. The host may be closing too. */
const revokeTimeoutMs = 250;

interface Lifetime {
  readonly ttlMs: number;
  /** The session is closed after this long without a write. */
  readonly idleMs: number;
}

export interface HostSessionSetup {
  readonly client: AbstractKvClient;
  readonly clock: Clock;
  /** The total time for which hosts were starting or busy. */
  readonly pausedMs: () => number;
  /** Repeats `open` if it timed out during such a pause. */
  readonly acrossTakeover: (open: () => Promise<ClientSession>) => Promise<ClientSession>;
  /** Called with each session that stays open while idle. */
  readonly onLasting: (session: ClientSession) => void;
}

/** The exactly-once session of a guest's writes. It is opened on demand and closed when idle. */
export class HostSession {
  readonly #setup: HostSessionSetup;
  #lifetime = firstSession;
  #opening: Promise<ClientSession> | undefined;
  #open: ClientSession | undefined;
  #writes = 0;
  #lastWriteMs = 0;
  #idle: Timer | undefined;
  #isClosed = false;

  constructor(setup: HostSessionSetup) {
    this.#setup = setup;
  }

  async write(command: Uint8Array, options: CallOptions | undefined): Promise<KvWriteOutcome> {
    this.#writes += 1;
    try {
      for (let isFirst = true; ; isFirst = false) {
        const session = this.#open ?? (await this.#awaitSession(options));
        try {
          return await session.write(command, asIs, this.#boundsOf(options));
        } catch (error) {
          // The session may have been revoked while it was idle.
          const isRefused = isEngineError(error, "SESSION_EXPIRED") && error.outcome === "rejected";
          if (!isRefused || !isFirst) throw error;
        }
      }
    } finally {
      this.#writes -= 1;
      if (this.#writes === 0) this.#becameIdle();
    }
  }

  /** Waits for writes in flight and ends the session. Never rejects. */
  async close(): Promise<void> {
    this.#stop();
    const session = await this.#opening?.catch(() => undefined);
    await session?.close();
  }

  /** Sends the request that ends an idle session, which would otherwise take long to expire. */
  revoke(): void {
    this.#stop();
    const session = this.#open;
    if (session === undefined || this.#writes > 0 || this.#lifetime === firstSession) return;
    const revoke = { kind: "leaseRevoke", id: session.id } as const;
    // If this fails, the session simply expires.
    this.#setup.client.execute(revoke, { timeoutMs: revokeTimeoutMs }).catch(() => undefined);
  }

  #stop(): void {
    this.#isClosed = true;
    this.#idle?.cancel();
  }

  #boundsOf(options: CallOptions | undefined): CallOptions & { extraMs?: () => number } {
    if (options?.timeoutMs !== undefined) return options;
    const { pausedMs } = this.#setup;
    const beforeMs = pausedMs();
    const extraMs = (): number => pausedMs() - beforeMs;
    const signal = options?.signal;
    return signal
      ? { timeoutMs: writeTimeoutMs, extraMs, signal }
      : { timeoutMs: writeTimeoutMs, extraMs };
  }

  async #awaitSession({ signal, timeoutMs }: CallOptions = {}): Promise<ClientSession> {
    this.#opening ??= this.#newSession();
    const opened = abortable(this.#opening, signal);
    if (timeoutMs === undefined) return await opened;
    let timer: Timer | undefined;
    const late = new Promise<never>((_, reject) => {
      const fail = (): void => reject(notSent(`the host did not respond within ${timeoutMs} ms`));
      timer = this.#setup.clock.setTimer(checkTimeout(timeoutMs), fail);
    });
    return await Promise.race([opened, late]).finally(() => timer?.cancel());
  }

  #newSession(): Promise<ClientSession> {
    const { client, acrossTakeover, onLasting } = this.#setup;
    const { ttlMs } = this.#lifetime;
    // An unused session expires on its own, so a grant whose outcome is unknown does no harm.
    const opening = acrossTakeover(() =>
      client.openSession({ ttlMs, timeoutMs: writeTimeoutMs }).catch((error: unknown) => {
        const isUnknown = isEngineError(error) && error.outcome === "unknown";
        throw isUnknown ? notSent("the host did not respond in time", error) : error;
      }),
    );
    const forget = (): void => {
      if (this.#opening === opening) this.#forget();
    };
    opening.then((session) => {
      if (this.#opening !== opening) return;
      this.#open = session;
      session.expired.addEventListener("abort", forget, { once: true });
      if (ttlMs === laterSession.ttlMs) onLasting(session);
    }, forget);
    return opening;
  }

  #forget(): void {
    this.#opening = undefined;
    this.#open = undefined;
  }

  /** One timer serves all writes, because starting one for each would slow a lone caller down. */
  #becameIdle(): void {
    this.#lastWriteMs = this.#setup.clock.nowMs();
    if (this.#idle === undefined) this.#checkIdleAfter(this.#lifetime.idleMs);
  }

  #checkIdleAfter(delayMs: number): void {
    if (!this.#isClosed)
      this.#idle = this.#setup.clock.setTimer(delayMs, () => this.#closeIfIdle());
  }

  #closeIfIdle(): void {
    this.#idle = undefined;
    if (this.#writes > 0) return;
    const leftMs = this.#lastWriteMs + this.#lifetime.idleMs - this.#setup.clock.nowMs();
    if (leftMs > 0) return this.#checkIdleAfter(leftMs);
    const idle = this.#opening;
    this.#forget();
    this.#lifetime = laterSession;
    // If closing fails, the session simply expires.
    void idle?.then((session) => session.close()).catch(() => undefined);
  }
}

function notSent(why: string, cause?: unknown): EngineError {
  return new EngineError("CLUSTER_UNAVAILABLE", `${why}; the write was not sent`, { cause });
}

function asIs(outcome: KvWriteOutcome): KvWriteOutcome {
  return outcome;
}

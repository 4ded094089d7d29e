import { type CallOptions, type ClientSession, SESSION_DEFAULTS } from "@d-engine/client";
import {
  type AbstractKvClient,
  type KvWriteOutcome,
  LazySession,
  notSent,
} from "@d-engine/client/internal";
import type { Clock } from "@d-engine/core";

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
  readonly #session: LazySession;
  #lifetime = firstSession;
  #delayed = 0;

  constructor(setup: HostSessionSetup) {
    this.#setup = setup;
    this.#session = new LazySession({
      clock: setup.clock,
      open: () => this.#open(),
      idleMs: () => this.#lifetime.idleMs,
      onIdle: () => {
        this.#lifetime = laterSession;
      },
    });
  }

  write<T>(
    command: Uint8Array,
    finish: (outcome: KvWriteOutcome) => T,
    options: CallOptions | undefined,
  ): Promise<T> {
    const write = (session: ClientSession) =>
      session.write(command, finish, this.#boundsOf(options));
    if (this.#session.isReady) return this.#session.use(write, options);
    this.#delayed += 1;
    return this.#session.use(write, options).finally(() => {
      this.#delayed -= 1;
    });
  }

  /** Whether a write may still be waiting for the session, so that one outside it could overtake. */
  get hasDelayedWrites(): boolean {
    return this.#delayed > 0;
  }

  /** Waits for writes in flight and ends the session. Never rejects. */
  close(): Promise<void> {
    return this.#session.close();
  }

  /** Sends the request that ends an idle session, which would otherwise take long to expire. */
  revoke(): void {
    this.#session.stop();
    const session = this.#session.idle;
    if (session === undefined || this.#lifetime === firstSession) return;
    const revoke = { kind: "leaseRevoke", id: session.id } as const;
    // If this fails, the session simply expires.
    this.#setup.client.execute(revoke, { timeoutMs: revokeTimeoutMs }).catch(() => undefined);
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

  async #open(): Promise<ClientSession> {
    const { client, acrossTakeover, onLasting } = this.#setup;
    const { ttlMs } = this.#lifetime;
    const open = () => client.openSession({ ttlMs, timeoutMs: writeTimeoutMs }).catch(notSent);
    const session = await acrossTakeover(open);
    // A write that is in flight when a handler blocks must still get its result.
    session.outlastBlocks();
    if (ttlMs === laterSession.ttlMs) onLasting(session);
    return session;
  }
}

import type { EngineError } from "../../../base/errors.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { AbstractKvClient } from "../../../client/api/kv/abstract-kv-client.ts";
import type { KvWriteOutcome } from "../../../client/api/kv/kv-port.ts";
import type { ClientSession } from "../../../client/api/sessions/client-session.ts";
import { LazySession, notSent } from "../../../client/api/sessions/lazy-session.ts";
import { probe } from "../../../client/api/sessions/probe.ts";
import { SESSION_DEFAULTS } from "../../../client/api/sessions/session-options.ts";
import type { SessionMark } from "../../../wire/codec/kv-command.ts";

/*
 * A process's first session closes right after its writes, so that a script leaves nothing behind.
 * A process that writes again later keeps its session, or each of its writes would cost two more:
 * one to open a session and one to close it. The long TTL keeps time entries rare.
 */
const firstSession: Lifetime = { ttlMs: SESSION_DEFAULTS.ttlMs, idleMs: 1_000 };
const laterSession: Lifetime = { ttlMs: 60 * 60_000, idleMs: 5 * 60_000 };
/** A host cannot end its session once it has closed, so that session expires soon. */
const hostsSession: Lifetime = { ttlMs: SESSION_DEFAULTS.ttlMs, idleMs: 20_000 };
const openTimeoutMs = SESSION_DEFAULTS.ttlMs;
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
  readonly isHost: () => boolean;
  /** Repeats `open` if it timed out while a host was starting or busy. */
  readonly acrossTakeover: (open: () => Promise<ClientSession>) => Promise<ClientSession>;
  /** Called with each session that stays open while idle. */
  readonly onLasting: (session: ClientSession) => void;
}

/** The exactly-once session of a process's writes. It is opened on demand and closed when idle. */
export class HostSession {
  readonly #setup: HostSessionSetup;
  readonly #session: LazySession;
  #lifetime = firstSession;
  #hasBeenIdle = false;

  constructor(setup: HostSessionSetup) {
    this.#setup = setup;
    this.#session = new LazySession({
      clock: setup.clock,
      open: () => this.#open(),
      idleMs: () => this.#lifetime.idleMs,
      onIdle: () => {
        this.#hasBeenIdle = true;
      },
    });
  }

  /** See `LazySession.acquire`. */
  acquire(): ClientSession | undefined {
    return this.#session.acquire();
  }

  release(): void {
    this.#session.release();
  }

  /** Resolves once a session is open. */
  open(): Promise<void> {
    return this.#session.use(async () => undefined);
  }

  /** See `probe`. */
  probe(
    mark: SessionMark,
    failure: EngineError,
    deadlineMs: () => number,
  ): Promise<KvWriteOutcome | undefined> {
    const { client, clock } = this.#setup;
    return probe(client, mark, { clock, failure, deadlineMs });
  }

  /** Ends the session. Never rejects. */
  close(): Promise<void> {
    return this.#session.close();
  }

  /** Sends the request that ends an idle session, which would otherwise take long to expire. */
  revoke(): void {
    this.#session.stop();
    const session = this.#session.idle;
    if (session === undefined || this.#lifetime !== laterSession) return;
    const revoke = { kind: "leaseRevoke", id: session.id } as const;
    // If this fails, the session simply expires.
    this.#setup.client.execute(revoke, { timeoutMs: revokeTimeoutMs }).catch(() => undefined);
  }

  async #open(): Promise<ClientSession> {
    const { client, acrossTakeover, isHost, onLasting } = this.#setup;
    this.#lifetime = isHost() ? hostsSession : this.#hasBeenIdle ? laterSession : firstSession;
    const { ttlMs } = this.#lifetime;
    const open = () => client.openSession({ ttlMs, timeoutMs: openTimeoutMs }).catch(notSent);
    const session = await acrossTakeover(open);
    // A write that is in flight when a handler blocks must still get its result.
    session.outlastBlocks();
    if (ttlMs === laterSession.ttlMs) onLasting(session);
    return session;
  }
}

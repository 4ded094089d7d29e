import type { CallOptions, ClientSession, RemoteClient } from "@d-engine/client";
import {
  type Backend,
  BackendClient,
  type KvWriteOutcome,
  type WriteOptions,
} from "@d-engine/client/internal";
import { nodeClock } from "@d-engine/storage";
import { acrossTakeover } from "./across-takeover.js";
import { CallQueue } from "./call-queue.js";
import { HostSession } from "./host-session.js";
import { ProcessHolds } from "./process-holds.js";
import { SlowCalls } from "./slow-calls.js";

type Finish<T> = (outcome: KvWriteOutcome) => T;

/** Calls in flight to the host. The limit for writes fits in a session's window. */
const inFlightMax = { writes: 1_000, reads: 5_000 };

/**
 * A process's connection to the host, shared by all of its clients. As in the host itself, calls
 * beyond its capacity wait in order until their deadlines.
 */
export class HostConnection {
  readonly client: RemoteClient;
  readonly backend: Backend;
  readonly timeoutMs: number;
  readonly slowCalls: SlowCalls;
  readonly holds = new ProcessHolds();
  /** Called with each session that must end with this process. */
  onSession: ((session: ClientSession) => void) | undefined;
  readonly #pausedUntilMs: () => number;
  readonly #writes: CallQueue;
  readonly #reads: CallQueue;
  readonly #session: HostSession;
  #closed: Promise<void> | undefined;

  /**
   * Takes ownership of `client`. `timeoutMs` is its default timeout, which starts over after the latest
   * time at which a host was starting or busy.
   */
  constructor(
    client: RemoteClient,
    timeoutMs = 5_000,
    pausedUntilMs = () => Number.NEGATIVE_INFINITY,
  ) {
    this.client = client;
    this.backend = BackendClient.backendOf(client);
    this.timeoutMs = timeoutMs;
    this.slowCalls = new SlowCalls(nodeClock, timeoutMs);
    this.#pausedUntilMs = pausedUntilMs;
    this.#writes = new CallQueue(inFlightMax.writes, timeoutMs, pausedUntilMs);
    this.#reads = new CallQueue(inFlightMax.reads, timeoutMs, pausedUntilMs);
    this.#session = new HostSession({
      client,
      clock: nodeClock,
      pausedMs: () => client.standby?.pausedMs ?? 0,
      acrossTakeover: (open) => acrossTakeover(open, undefined, pausedUntilMs, this.slowCalls),
      onLasting: (session) => this.onSession?.(session),
    });
  }

  read<T, Options extends CallOptions>(
    call: (options: Options | undefined) => Promise<T>,
    options: Options | undefined,
  ): Promise<T> {
    const send = (rest: Options | undefined) =>
      acrossTakeover(() => call(rest), options, this.#pausedUntilMs, this.slowCalls);
    return this.#reads.run(send, 0, options);
  }

  /**
   * With `exactlyOnce`, sends a write in a session, so that it is applied once even if the host
   * changes. Otherwise, or if it is repeatable, its outcome may be unknown if the host exits.
   */
  write<T>(
    command: Uint8Array,
    finish: Finish<T>,
    options: WriteOptions | undefined,
    exactlyOnce: boolean,
  ): Promise<T> {
    const send = (rest: WriteOptions | undefined): Promise<T> => {
      if (exactlyOnce && (!options?.isRepeatable || this.#session.hasDelayedWrites))
        return this.#session.write(command, finish, rest);
      const write = () => this.backend.write(command, finish, rest);
      return acrossTakeover(write, options, this.#pausedUntilMs, this.slowCalls);
    };
    return this.#writes.run(send, command.length, options);
  }

  /** Waits for calls in flight and closes the connection. Never rejects. */
  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  /** Like `close`, but does not wait for the session. Calls in flight get a few more seconds. */
  leave(): Promise<void> {
    this.#session.revoke();
    this.slowCalls.reset();
    this.holds.close();
    const closed = this.client.close();
    this.client.retryNow();
    return closed;
  }

  async #close(): Promise<void> {
    await this.#session.close();
    this.slowCalls.reset();
    this.holds.close();
    await this.client.close();
  }
}

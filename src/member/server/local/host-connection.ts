import { isEngineError } from "../../../base/errors.ts";
import type { CallOptions } from "../../../client/api/client-types.ts";
import { type Backend, backendOver } from "../../../client/api/kv/backend.ts";
import { BackendClient } from "../../../client/api/kv/backend-client.ts";
import type { Standby } from "../../../client/api/kv/standby.ts";
import type { ClientSession } from "../../../client/api/sessions/client-session.ts";
import { PrimaryClient } from "../../../client/api/sessions/primary-client.ts";
import type { RemoteClient } from "../../../client/remote/remote-client.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import { acrossTakeover } from "./across-takeover.ts";
import { CallQueue } from "./call-queue.ts";
import { HostSession } from "./host-session.ts";
import { ProcessHolds } from "./process-holds.ts";
import { SlowCalls } from "./slow-calls.ts";
import { WriteQueue, type WriteRoute } from "./write-queue.ts";

const readsInFlightMax = 5_000;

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
  readonly writes: WriteQueue;
  /** Called with each session that must end with this process. */
  onSession: ((session: ClientSession) => void) | undefined;
  readonly #pausedUntilMs: () => number;
  readonly #reads: CallQueue;
  readonly #session: HostSession;
  readonly #sessionClient: PrimaryClient;
  #closed: Promise<void> | undefined;

  /**
   * Takes ownership of `client`. `timeoutMs` is its default timeout, which starts over after the latest
   * time at which a host was starting or busy.
   */
  constructor(
    engine: WriteRoute,
    client: RemoteClient,
    timeoutMs = 5_000,
    pausedUntilMs = () => Number.NEGATIVE_INFINITY,
  ) {
    this.client = client;
    this.backend = BackendClient.backendOf(client);
    this.timeoutMs = timeoutMs;
    this.slowCalls = new SlowCalls(nodeClock, timeoutMs);
    this.#pausedUntilMs = pausedUntilMs;
    this.#reads = new CallQueue(readsInFlightMax, timeoutMs, pausedUntilMs);
    this.#sessionClient = new PrimaryClient({
      ...backendOver(client),
      write: (command, finish, options) => {
        const viaSocket = () => this.backend.write(command, finish, options);
        const direct = engine.hosted?.carry(command, options);
        if (direct === undefined) return viaSocket();
        return direct.then(finish, (error: unknown) => {
          if (isEngineError(error, "CLOSED") && error.outcome === "rejected") return viaSocket();
          throw error;
        });
      },
    });
    this.#session = new HostSession({
      client: this.#sessionClient,
      clock: nodeClock,
      isHost: () => engine.hosted !== undefined,
      acrossTakeover: (open) => acrossTakeover(open, undefined, pausedUntilMs, this.slowCalls),
      onLasting: (session) => this.onSession?.(session),
    });
    this.writes = new WriteQueue({
      clock: nodeClock,
      engine,
      socket: this.backend,
      session: this.#session,
      timeoutMs,
      pausedUntilMs,
      caller: this.slowCalls,
    });
  }

  set standby(standby: Standby | undefined) {
    this.client.standby = this.#sessionClient.standby = standby;
  }

  read<T, Options extends CallOptions>(
    call: (options: Options | undefined) => Promise<T>,
    options: Options | undefined,
  ): Promise<T> {
    const send = (rest: Options | undefined) =>
      acrossTakeover(() => call(rest), options, this.#pausedUntilMs, this.slowCalls);
    return this.#reads.run(send, 0, options);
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
    this.#sessionClient.endLeases();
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

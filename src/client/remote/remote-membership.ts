import { EngineError } from "../../base/errors.ts";
import type { Clock, Timer } from "../../base/ports/clock.ts";
import type { Random } from "../../base/ports/random.ts";
import { sleep } from "../../base/timing/sleep.ts";
import type { ChangeSource } from "../api/changes.ts";
import type { MembershipSnapshot } from "../api/client-types.ts";
import type {
  ClientTransport,
  TransportFailure,
  TransportStream,
} from "../protocol/client-transport.ts";
import type { LeaderCache } from "../routing/leader-cache.ts";
import { ReconnectPace } from "../routing/reconnect-pace.ts";

export interface RemoteMembershipSetup {
  readonly transport: ClientTransport;
  readonly clock: Clock;
  readonly random: Random;
  readonly cache: LeaderCache;
  /** The stream fails once no node has responded for this long. */
  readonly timeoutMs: number;
  /** See `ClientPorts.pausedUntilMs`. */
  readonly pausedUntilMs?: (() => number) | undefined;
  /** See `ClientPorts.onStalled`. */
  readonly onStalled?: (() => void) | undefined;
  /** Called when the membership changes. */
  readonly onChange: () => void;
}

/** How long a node may lag behind the latest known membership before we switch nodes. */
const lagMsMax = 1_000;

/**
 * Streams the membership from one node, and switches to the next if the stream breaks or the node
 * lags. Outdated snapshots are skipped, so the membership never goes backward.
 */
export class RemoteMembership implements ChangeSource<MembershipSnapshot | undefined> {
  readonly #setup: RemoteMembershipSetup;
  readonly #pace: ReconnectPace;
  readonly #stopped = new AbortController();
  #current: MembershipSnapshot | undefined;
  #failure: EngineError | undefined;
  #listener: () => void = () => undefined;

  constructor(setup: RemoteMembershipSetup) {
    this.#setup = setup;
    this.#pace = new ReconnectPace(setup);
  }

  get current(): MembershipSnapshot | undefined {
    return this.#current;
  }

  get pending(): boolean {
    return this.#current === undefined;
  }

  get ended(): boolean {
    return this.#failure !== undefined || this.#stopped.signal.aborted;
  }

  get failure(): EngineError | undefined {
    return this.#failure;
  }

  /** Starts streaming. The returned function stops it permanently. */
  subscribe(listener: () => void): () => void {
    this.#listener = listener;
    void this.#follow();
    return () => this.#stopped.abort();
  }

  async #follow(): Promise<void> {
    const { transport, clock, cache } = this.#setup;
    const { signal } = this.#stopped;
    this.#pace.lost();
    while (!signal.aborted) {
      const address = this.#pace.nextAddress(cache.addresses);
      const stream = transport.open<"watchMembership">(
        address,
        { kind: "watchMembership" },
        { timeoutMs: this.#pace.attemptTimeoutMs, signal },
      );
      const failure = await this.#read(stream);
      if (signal.aborted) return;
      const pauseMs = this.#pace.pauseMs();
      if (pauseMs === undefined) {
        this.#fail(failure);
        return;
      }
      await sleep(clock, pauseMs, { signal }).catch(() => undefined);
    }
  }

  /** Reads the stream until it breaks or its node lags for too long. */
  async #read(stream: TransportStream<MembershipSnapshot>): Promise<TransportFailure> {
    let behind: Timer | undefined;
    let heard = false;
    for (;;) {
      const event = await stream.next();
      if (event.kind === "failed") {
        behind?.cancel();
        if (heard) this.#pace.lost();
        return event.failure;
      }
      if (!heard) this.#pace.reached();
      heard = true;
      if (this.#isOld(event.message)) {
        behind ??= this.#setup.clock.setTimer(lagMsMax, () => stream.cancel());
        continue;
      }
      behind?.cancel();
      behind = undefined;
      this.#take(event.message);
    }
  }

  #isOld({ committedIndex }: MembershipSnapshot): boolean {
    return this.#current !== undefined && committedIndex < this.#current.committedIndex;
  }

  #take(snapshot: MembershipSnapshot): void {
    if (this.#current?.committedIndex === snapshot.committedIndex) return;
    this.#current = snapshot;
    this.#listener();
    this.#setup.onChange();
  }

  #fail({ message }: TransportFailure): void {
    const within = `no node has reported the membership for ${this.#setup.timeoutMs} ms`;
    this.#failure = new EngineError("CLUSTER_UNAVAILABLE", `${within}; last error: ${message}`);
    this.#listener();
  }
}

import { EngineError, isEngineError } from "../../../../base/errors.ts";
import type { LogIndex, NodeId } from "../../../../base/ids.ts";
import type { CancelSignal } from "../../../../base/ports/cancel-signal.ts";
import type { Clock } from "../../../../base/ports/clock.ts";
import type { Logger } from "../../../../base/ports/logger.ts";
import { Backoff } from "../../../../base/timing/backoff.ts";
import { abortable, sleep } from "../../../../base/timing/sleep.ts";
import type { Verification, VerifiedMember } from "../../../../client/api/admin/cluster-admin.ts";
import type { Member } from "../../../../raft/membership/configuration.ts";
import type { StateSnapshot } from "../../../../raft/ports/state-machine.ts";
import { encodeSystemCommand } from "../../driver/membership/system-command.ts";
import type { Greeting } from "../introduction.ts";
import type { DivergenceMonitor } from "./divergence-monitor.ts";
import { type StateHash, StateHasher } from "./state-hasher.ts";

export interface DataChecksSetup {
  readonly self: NodeId;
  readonly monitor: DivergenceMonitor;
  /** The least time between two periodic checks. 0 turns them off. */
  readonly intervalMs: number;
  readonly members: () => readonly Member[];
  readonly leads: () => boolean;
  readonly lastApplied: () => LogIndex;
  /** Freezes the applied state. */
  readonly freeze: () => StateSnapshot;
  /** Proposes a command, and resolves when this node has applied it. */
  readonly propose: (command: Uint8Array) => Promise<unknown>;
  /** Exchanges reports with the member at an address. The monitor hears the response. */
  readonly ask: (address: string) => Promise<Greeting | undefined>;
  readonly onError: (error: unknown) => void;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The pause after a check is at least this multiple of its CPU time, which keeps its cost near 1 %. */
const pauseFactor = 100;
/** How often the members check and exchange reports while there is an alarm. */
const alarmCheckMs = 5_000;
const pollFirstMs = 50;
const pollMaxMs = 1_000;

const checkCommand = encodeSystemCommand({ kind: "raiseLevel", level: 1, checksState: true });

/**
 * Runs state checks. The leader logs a request, every member hashes its state as of that entry, and
 * then exchanges hashes with the others. Each member draws its own conclusion, because the leader
 * may be the one that is wrong. Nothing is checked while nothing is written.
 */
export class DataChecks {
  /** The result of the latest finished check. */
  latest: StateHash | undefined;
  /** The number of checks that this node has finished. */
  finished = 0;
  readonly #setup: DataChecksSetup;
  readonly #hasher: StateHasher;
  #checkedIndex = 0 as LogIndex;
  #checkedMs: number;
  #busyMs = 0;
  #isPolling = false;
  #isClosed = false;

  constructor(setup: DataChecksSetup) {
    this.#setup = setup;
    this.#checkedMs = setup.clock.nowMs();
    this.#hasher = new StateHasher({ ...setup, onHash: (...done) => this.#hashed(...done) });
  }

  /** Called right after the request at `index` is applied. */
  requested(index: LogIndex): void {
    this.#checkedIndex = index;
    this.#checkedMs = this.#setup.clock.nowMs();
    this.#hasher.start(this.#setup.freeze());
  }

  tick(): void {
    if (!this.#isDue()) return;
    const { propose, clock, logger, onError } = this.#setup;
    this.#checkedMs = clock.nowMs();
    propose(checkCommand).catch((error: unknown) => {
      if (isEngineError(error)) logger.info(`state check postponed: ${error.message}`);
      else onError(error);
    });
  }

  /** Exchanges reports once, by default with all other members. Never rejects. */
  async report(only?: readonly NodeId[]): Promise<void> {
    await this.#poll(only).catch(this.#setup.onError);
  }

  /** Exchanges reports with the other members for as long as there is an alarm. */
  followAlarm(): void {
    if (this.#isPolling || this.#setup.monitor.alarm === undefined) return;
    this.#isPolling = true;
    this.#pollDuringAlarm().catch(this.#setup.onError);
  }

  /**
   * Checks the state now. Waits at most `waitMs` for the members that are still hashing.
   *
   * @throws EngineError `NOT_LEADER` and the other errors of a write; `CLOSED`
   */
  async verify(waitMs: number, signal?: CancelSignal): Promise<Verification> {
    const { propose, clock } = this.#setup;
    const untilMs = clock.nowMs() + waitMs;
    await abortable(propose(checkCommand), signal);
    const backoff = new Backoff({ firstMs: pollFirstMs, maxMs: pollMaxMs });
    for (;;) {
      const members = await this.#collect();
      if (this.#isClosed) throw new EngineError("CLOSED", "the node stopped during the check");
      const isDone = members.every(({ missing }) => missing !== "unfinished");
      const leftMs = untilMs - clock.nowMs();
      if (isDone || leftMs <= 0) return { index: this.#checkedIndex, members };
      await abortable(sleep(clock, Math.min(leftMs, backoff.nextMs()), { ref: false }), signal);
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#hasher.stop();
  }

  #isDue(): boolean {
    const { leads, members, monitor, intervalMs, lastApplied, clock } = this.#setup;
    if (!leads() || this.#hasher.isBusy) return false;
    const sinceMs = clock.nowMs() - this.#checkedMs;
    if (monitor.needsCheck && sinceMs >= Math.max(alarmCheckMs, 10 * this.#busyMs)) return true;
    if (intervalMs === 0 || lastApplied() === this.#checkedIndex) return false;
    return sinceMs >= Math.max(intervalMs, pauseFactor * this.#busyMs) && members().length > 1;
  }

  #hashed(hash: StateHash, busyMs: number): void {
    this.latest = hash;
    this.finished += 1;
    this.#busyMs = busyMs;
    this.#setup.monitor.review();
    void this.report();
  }

  async #pollDuringAlarm(): Promise<void> {
    const { monitor, clock } = this.#setup;
    const backoff = new Backoff({ firstMs: pollFirstMs, maxMs: alarmCheckMs });
    while (monitor.alarm !== undefined && !this.#isClosed) {
      await this.#poll();
      await sleep(clock, backoff.nextMs(), { ref: false });
    }
    this.#isPolling = false;
  }

  /** Resolves to the response of each member that gave one. */
  async #poll(only?: readonly NodeId[]): Promise<ReadonlyMap<NodeId, Greeting>> {
    const { self, members, ask } = this.#setup;
    const others = members().filter(({ id }) => id !== self && (only?.includes(id) ?? true));
    const responses = await Promise.all(others.map(({ address }) => ask(address)));
    return new Map(responses.flatMap((each) => (each ? [[each.from.nodeId, each] as const] : [])));
  }

  async #collect(): Promise<readonly VerifiedMember[]> {
    const { self, members, monitor } = this.#setup;
    const responses = await this.#poll();
    return members().map(({ id }): VerifiedMember => {
      const found = monitor.hashOf(id);
      const isComparable = !monitor.hasOtherVersion(id);
      if (isComparable && found?.index === this.#checkedIndex) return { id, hash: found.hash };
      if (id !== self && !responses.has(id)) return { id, missing: "unreachable" };
      return { id, missing: isComparable ? "unfinished" : "otherVersion" };
    });
  }
}

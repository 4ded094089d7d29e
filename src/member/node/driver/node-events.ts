import type { LogIndex } from "../../../base/ids.ts";
import type { Reply, RoleChange, SnapshotWork } from "../../../raft/effects.ts";
import type { Entry } from "../../../raft/entry.ts";
import type { CoreLoopEvents } from "./core-loop.ts";
import type { DriverParts } from "./driver-parts.ts";

/**
 * Routes core steps, ticks and shutdown to the components of a running node.
 *
 * After `Requests.propose` has queued a write and `Requests.flush` has posted it to the core, its
 * result returns in two steps:
 * 1. `reply` reports its log index, or why it was rejected.
 * 2. `entryApplied` delivers the state machine's result once the entry is committed, and
 *    `ProposalQueue.applied` resolves the caller's promise.
 */
export class NodeEvents<Result> implements CoreLoopEvents<Result> {
  readonly #parts: DriverParts<Result>;

  /** `parts` may still be under construction, so it is accessed only when an event occurs. */
  constructor(parts: DriverParts<Result>) {
    this.#parts = parts;
  }

  reply(reply: Reply): void {
    const { snapshots, requests } = this.#parts;
    if (!snapshots.reply(reply)) requests.reply(reply);
  }

  entryApplied(entry: Entry, result: Result | undefined): void {
    const { snapshots, requests, membership, commandPool } = this.#parts;
    commandPool.entryApplied(entry);
    snapshots.entryApplied(entry);
    requests.entryApplied(entry, result);
    if (entry.payload.kind === "config") membership.changed();
    else if (entry.payload.kind === "noop") this.#parts.logTap?.termBegan?.(entry.term);
  }

  applyTook(tookMs: number): void {
    this.#parts.snapshots.applyTook(tookMs);
  }

  holdsApply(): boolean {
    return this.#parts.snapshots.holdsApply;
  }

  applied(upTo: LogIndex): void {
    this.#parts.logTap?.applied();
    this.#parts.requests.applied(upTo);
  }

  /** Called after a snapshot that includes all entries through `upTo` has replaced the state. */
  installed(upTo: LogIndex): void {
    const { time, membership, requests } = this.#parts;
    time.restored();
    membership.changed();
    requests.installed(upTo);
  }

  snapshotWork(work: SnapshotWork): void {
    this.#parts.snapshots.work(work);
  }

  roleChanged(change: RoleChange): void {
    this.#parts.leadership.roleChanged(change);
  }

  stepped(): void {
    const { leadership, snapshots, requests, lifecycle, node } = this.#parts;
    leadership.stepped();
    snapshots.stepped();
    requests.stepped();
    this.#endIfRemoved();
    this.endIfDone();
    // A lone node's calls usually end long before the next idle tick, which finds any that remain.
    // Ticking sooner would cost each of them two timers and a wake-up.
    lifecycle.reviewTick(node.leadsAlone ? this.#workDueMs : undefined);
  }

  room(available: boolean): void {
    const { requests, condition } = this.#parts;
    requests.room(condition.roomChanged(available));
  }

  removed(by: LogIndex): void {
    this.#parts.membership.told(by);
    this.#endIfRemoved();
  }

  failed(error: Error): void {
    const { logger, lifecycle } = this.#parts;
    logger.error(`stopping the node: ${error.message}`, { error });
    this.#parts.damage.stopping(error);
    lifecycle.fail(error);
    this.#endCalls(error);
  }

  /** Handles a tick that arrived `lateMs` late. */
  tick(lateMs: number): void {
    const { loop, lifecycle, condition, requests, snapshots, ticks, takingPart } = this.#parts;
    if (takingPart.refusal === undefined) loop.post({ kind: "tick" });
    if (lifecycle.state === "running") condition.tick(lateMs);
    this.#parts.damage.save();
    requests.tick();
    snapshots.tick();
    this.#parts.commandPool.tick();
    if (lifecycle.state === "running") ticks.tick();
    this.endIfDone();
  }

  /** When the next tick is needed. Pending calls need every tick so that they can time out. */
  get tickDueMs(): number {
    return this.#parts.requests.idle ? this.#workDueMs() : Number.NEGATIVE_INFINITY;
  }

  /** Like `tickDueMs`, but ignores pending calls. */
  readonly #workDueMs = (): number => {
    const { lifecycle, node, loop, ticks } = this.#parts;
    const isBusy = lifecycle.state !== "running" || loop.leaseIsWatched;
    return isBusy ? Number.NEGATIVE_INFINITY : Math.min(node.tickDueMs, ticks.dueMs);
  };

  clockJumped(byMs: number): void {
    const { counters, logger, loop } = this.#parts;
    counters.clockJumps += 1;
    logger.warn(`wall clock jumped ${Math.round(byMs)} ms relative to the monotonic clock`);
    loop.post({ kind: "clockJump" });
  }

  /** Finishes closing once no call is pending or the close timeout has expired. */
  endIfDone(): void {
    const { lifecycle, loop } = this.#parts;
    if (!lifecycle.readyToEnd) return;
    loop.stop();
    lifecycle.end();
    this.#endCalls(undefined);
  }

  #endIfRemoved(): void {
    const { membership, node, loop } = this.#parts;
    const removal = membership.mustEnd(node.isLeader);
    if (removal !== undefined) loop.fail(removal);
  }

  #endCalls(cause: Error | undefined): void {
    const { requests, membership, leader, takingPart } = this.#parts;
    takingPart.end();
    requests.failAll(cause);
    membership.feed.end();
    leader.end();
  }
}

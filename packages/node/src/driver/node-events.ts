import type { Entry, LogIndex, Reply, RoleChange, SnapshotWork } from "@d-engine/core";
import type { CoreLoopEvents } from "./core-loop.js";
import type { DriverParts } from "./driver-parts.js";

/**
 * What happens in a running node, and which of its parts hear of it: steps of the core, ticks, and
 * the end.
 *
 * Here a write comes back. `Requests.propose` queued it, and `Requests.flush` posted it to the core,
 * which put it into the log. What follows, in this order:
 * 1. `reply` tells its place in the log, or why it was refused.
 * 2. `entryApplied` brings what the state machine made of it, once a majority has it. With that
 *    `ProposalQueue.applied` resolves the caller's promise.
 */
export class NodeEvents<Result> implements CoreLoopEvents<Result> {
  readonly #parts: DriverParts<Result>;

  /** The parts may still be in the making: they are looked at when something happens. */
  constructor(parts: DriverParts<Result>) {
    this.#parts = parts;
  }

  reply(reply: Reply): void {
    const { snapshots, requests } = this.#parts;
    if (!snapshots.reply(reply)) requests.reply(reply);
  }

  entryApplied(entry: Entry, result: Result | undefined): void {
    const { snapshots, requests, membership } = this.#parts;
    snapshots.entryApplied(entry);
    requests.entryApplied(entry, result);
    if (entry.payload.kind === "config") membership.changed();
  }

  applyTook(tookMs: number): void {
    this.#parts.snapshots.applyTook(tookMs);
  }

  applied(upTo: LogIndex): void {
    this.#parts.snapshots.applied();
    this.#parts.requests.applied(upTo);
  }

  /** The state was replaced by a snapshot: it holds every entry up to here. */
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
    const { leadership, snapshots, requests, lifecycle } = this.#parts;
    leadership.stepped();
    snapshots.stepped();
    requests.stepped();
    this.#endIfRemoved();
    this.endIfDone();
    lifecycle.reviewTick();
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
    logger.error(`the node stops: ${error.message}`, { error });
    lifecycle.fail(error);
    this.#endCalls(error);
  }

  /** Time has passed, `lateMs` more than was meant to. */
  tick(lateMs: number): void {
    const { loop, lifecycle, condition, requests, snapshots, ticks, takingPart } = this.#parts;
    if (takingPart.refusal === undefined) loop.post({ kind: "tick" });
    if (lifecycle.state === "running") condition.tick(lateMs);
    requests.tick();
    snapshots.tick();
    if (lifecycle.state === "running") ticks.tick();
    this.endIfDone();
  }

  /** When a tick has something to do; whoever waits for an answer may have to be told that it is late. */
  get tickDueMs(): number {
    const { lifecycle, requests, node, loop, ticks } = this.#parts;
    const isAtWork = lifecycle.state !== "running" || !requests.idle || loop.leaseIsWatched;
    return isAtWork ? Number.NEGATIVE_INFINITY : Math.min(node.tickDueMs, ticks.dueMs);
  }

  clockJumped(byMs: number): void {
    const { counters, logger, loop } = this.#parts;
    counters.clockJumps += 1;
    logger.warn(`wall clock moved ${Math.round(byMs)} ms against the monotonic clock`);
    loop.post({ kind: "clockJump" });
  }

  /** Ends a node that was asked to close, when nobody waits any more or the time for it is over. */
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

import { isEngineError } from "../../../base/errors.ts";
import type { Clock, Timer } from "../../../base/ports/clock.ts";
import type { EngineClient } from "../../../client/api/engine-client.ts";
import type { KvNode } from "../kv-node/kv-node.ts";

export interface MemberLagSetup {
  readonly clock: Pick<Clock, "nowMs" | "setTimer">;
  /** Returns the revision that this node has applied. */
  readonly revision: () => number;
}

/** A member that needs longer than this to apply a committed revision is behind. */
const lagMsMax = 1_000;
const checkMs = 250;

/**
 * Notices that a member has fallen behind its leader, from the calls that its programs make. Those then
 * read and watch through the leader (rule: current-or-client). Does nothing while no call is made.
 */
export class MemberLag {
  isBehind = false;
  /** The latest revision that the leader is known to have reached. */
  leaderRevision = 0;
  readonly #setup: MemberLagSetup;
  /** A revision that this node has yet to apply, and since when that is known. */
  #awaited: { readonly revision: number; readonly sinceMs: number } | undefined;
  readonly #listeners = new Set<() => void>();
  /** The reads that wait for this node, oldest first. Calling one sends it to the leader too. */
  readonly #reads = new Set<() => void>();
  #readTimer: Timer | undefined;

  constructor(setup: MemberLagSetup) {
    this.#setup = setup;
  }

  /** Calls `listener` whenever `isBehind` has changed. Returns a function that unsubscribes. */
  subscribe(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Notes a revision that the leader had reached by `sinceMs`. */
  note(revision: number, sinceMs?: number): void {
    if (revision > this.leaderRevision) this.leaderRevision = revision;
    if (this.#awaited !== undefined || revision <= this.#setup.revision()) return;
    this.#awaited = { revision, sinceMs: sinceMs ?? this.#setup.clock.nowMs() };
    this.#setup.clock.setTimer(checkMs, this.#check);
  }

  /**
   * Resolves like `here`, a read on this node. If the node falls behind first, the read is also sent
   * `there`. `probe` asks the leader for its revision.
   */
  read<T>(here: Promise<T>, there: () => Promise<T>, probe: () => Promise<number>): Promise<T> {
    return new Promise((resolve, reject) => {
      // If the leader fails too, `here` still ends the read, at its deadline at the latest.
      const forward = (): void =>
        void Promise.resolve()
          .then(there)
          .then(resolve, () => undefined);
      this.#reads.add(forward);
      here.then(resolve, reject).then(() => this.#reads.delete(forward));
      if (this.#readTimer === undefined) this.#watchOldestRead(probe);
    });
  }

  #watchOldestRead(probe: () => Promise<number>): void {
    const [oldest] = this.#reads;
    const { clock } = this.#setup;
    const check = async (): Promise<void> => {
      if (this.#reads.has(oldest!)) {
        const sinceMs = clock.nowMs() - lagMsMax / 2;
        // Without a leader, the read reports that itself.
        await Promise.resolve()
          .then(probe)
          .then((revision) => this.note(revision, sinceMs), ignoreRefusal);
      }
      this.#watchOldestRead(probe);
    };
    this.#readTimer = oldest && clock.setTimer(lagMsMax / 2, check);
  }

  readonly #check = (): void => {
    const { clock, revision } = this.#setup;
    const awaited = this.#awaited!;
    const isLate = clock.nowMs() - awaited.sinceMs >= lagMsMax;
    if (revision() < awaited.revision) {
      clock.setTimer(checkMs, this.#check);
      if (isLate) this.#become(true);
      return;
    }
    this.#awaited = undefined;
    this.note(this.leaderRevision);
    if (!isLate || this.#awaited === undefined) this.#become(false);
  };

  #become(isBehind: boolean): void {
    if (isBehind === this.isBehind) return;
    this.isBehind = isBehind;
    const reads = isBehind ? [...this.#reads] : [];
    if (isBehind) this.#reads.clear();
    for (const call of [...reads, ...this.#listeners]) call();
  }
}

function ignoreRefusal(error: unknown): void {
  if (!isEngineError(error)) throw error;
}

/** The `probe` of `MemberLag.read`. */
export async function leaderRevision(peers: Pick<EngineClient, "range">): Promise<number> {
  return (await peers.range("\0", { countOnly: true })).revision;
}

const lags = new WeakMap<KvNode, MemberLag>();

/** Returns the lag that all clients of `node` share. */
export function lagOf(node: KvNode): MemberLag {
  const { driver, store } = node;
  // A node that has stopped applies nothing any more, and its calls must fail here.
  const revision = () => (driver.serving ? store.revision : Number.POSITIVE_INFINITY);
  if (!lags.has(node)) lags.set(node, new MemberLag({ clock: driver.time.clock, revision }));
  return lags.get(node)!;
}

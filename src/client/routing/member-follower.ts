import type { Timer } from "../../base/ports/clock.ts";
import type { Random } from "../../base/ports/random.ts";
import { backoffMs } from "../../base/timing/backoff.ts";

/** The timers and notifications with which a client follows the members. @internal */
export interface FollowerPorts {
  /** Starts a timer that does not keep the process alive. */
  setTimer(delayMs: number, callback: () => void): Timer;
  /** Sets the function to call when a connected node reports a membership change. */
  onMembersChanged(listener: () => void): void;
}

export interface MemberFollowerSetup {
  readonly ports: FollowerPorts;
  readonly random: Random;
  /** Returns the known addresses that are connected, and starts connecting to the others. */
  readonly connected: () => readonly string[];
  /** Fetches the members, and resolves to whether it succeeded. Never rejects. */
  readonly refresh: () => Promise<boolean>;
}

/** Every node reports a change to all its clients, which spread their requests over this time. */
const spreadMs = 500;
/** How often to check the connections. A check that finds them unchanged sends no request. */
const checkEveryMs = 15_000;
/** Refresh after this many checks in any case, as a connection may have died without a sign. */
const quietChecksMax = 40;
const retries = { firstMs: 2_000, maxMs: 120_000 };

/**
 * Keeps the member list of a client current, even if the client makes no calls. Otherwise it would
 * know no address once all members have been replaced. Nodes report changes on the connections that
 * the client has anyway. A report is missed while a connection is down, so the client also refreshes
 * when its connections have changed.
 *
 * Timers and connections refer to this object only weakly, so it ends with a client that its program
 * has dropped without closing it.
 *
 * The report is an HTTP/2 PING with a fixed payload. A membership stream per client would count
 * against the node's limits, and polling would be either slow or costly.
 */
export class MemberFollower {
  readonly #setup: MemberFollowerSetup;
  #state: "new" | "waiting" | "due" | "refreshing" | "closed" = "new";
  #timer: Timer | undefined;
  /** Set if a change was reported after the current refresh began. */
  #isOutdated = false;
  #connected = "";
  #quietChecks = 0;
  #failures = 0;

  constructor(setup: MemberFollowerSetup) {
    this.#setup = setup;
  }

  /** Starts following, unless already started or closed. */
  start(): void {
    if (this.#state !== "new") return;
    this.#setup.ports.onMembersChanged(weakly(this, MemberFollower.#changed));
    this.#wait(checkEveryMs);
  }

  close(): void {
    this.#state = "closed";
    this.#timer?.cancel();
  }

  static #changed(self: MemberFollower): void {
    if (self.#state === "refreshing") self.#isOutdated = true;
    else if (self.#state === "waiting") self.#refreshSoon();
  }

  static #wake(self: MemberFollower): void {
    const connected = self.#setup.connected().join();
    const isQuiet = self.#state === "waiting" && self.#failures === 0;
    if (isQuiet && connected === self.#connected && ++self.#quietChecks < quietChecksMax) {
      self.#wait(checkEveryMs);
      return;
    }
    self.#connected = connected;
    void self.#refresh();
  }

  async #refresh(): Promise<void> {
    this.#state = "refreshing";
    this.#isOutdated = false;
    this.#quietChecks = 0;
    const hasSucceeded = await this.#setup.refresh();
    if (this.#state !== "refreshing") return;
    this.#failures = hasSucceeded ? 0 : this.#failures + 1;
    if (this.#isOutdated) this.#refreshSoon();
    else if (hasSucceeded) this.#wait(checkEveryMs);
    else this.#wait(backoffMs(retries, this.#failures - 1, this.#setup.random.next()));
  }

  #refreshSoon(): void {
    this.#wait(spreadMs * this.#setup.random.next());
    this.#state = "due";
  }

  #wait(delayMs: number): void {
    this.#state = "waiting";
    this.#timer?.cancel();
    this.#timer = this.#setup.ports.setTimer(delayMs, weakly(this, MemberFollower.#wake));
  }
}

/** Returns a callback that does not keep `target` in memory, and does nothing once it is gone. */
function weakly<T extends object>(target: T, run: (target: T) => void): () => void {
  const reference = new WeakRef(target);
  return () => {
    const alive = reference.deref();
    if (alive !== undefined) run(alive);
  };
}

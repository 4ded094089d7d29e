import { isEngineError } from "../../base/errors.ts";
import { sleep } from "../../base/timing/sleep.ts";
import type { ChangeSource } from "../../client/api/changes.ts";
import type { LeaderInfo, MembershipSnapshot } from "../../client/api/client-types.ts";
import type { AdminCaller } from "../../client/remote/admin/admin-caller.ts";
import type { NodeState } from "../../member/node/driver/lifecycle.ts";
import {
  type ControlPort,
  type EngineStatus,
  optionsOf,
} from "../../member/server/control/control-calls.ts";
import { callHost } from "../../member/server/control/control-service.ts";
import { statusPart } from "../../member/server/control/status-part.ts";
import { acrossTakeover } from "../../member/server/local/across-takeover.ts";
import { ProcessRef } from "../../member/server/process-ref.ts";
import { nodeClock } from "../../store/storage/node/node-clock.ts";
import type { DistantNode } from "../engine-proxy.ts";
import type { Readiness } from "../node-view.ts";
import { checkStore } from "./cluster-settings.ts";
import type { HostElection } from "./host-election.ts";
import { describeSilence } from "./host-errors.ts";
import { claimPrecedence } from "./host-precedence.ts";

/** How often a guest asks for the leader of a cluster. */
const clusterPollMs = 500;
/** How often it asks a single node that listens, and so may grow into a cluster. */
const alonePollMs = 5_000;
/** How often it asks while `waitReady` is pending. */
const readyPollMs = 50;

/**
 * Reaches the engine of whichever process is the host, and keeps a copy of its status for the
 * properties that cannot wait. A node that does not listen stays its own leader, so it is asked
 * only once.
 */
export class HostStatus implements DistantNode, ChangeSource<EngineStatus> {
  readonly #election: HostElection;
  readonly #timeoutMs: number;
  readonly #listeners = new Set<() => void>();
  readonly #keepAlive = new ProcessRef();
  #status: EngineStatus | undefined;
  #isCurrent = false;
  #following: AbortController | undefined;
  #caller: AdminCaller | undefined;
  #users = 0;

  private constructor(election: HostElection, timeoutMs: number) {
    this.#election = election;
    this.#timeoutMs = timeoutMs;
    election.host.subscribe(() => this.#followHost());
    this.#followHost();
  }

  /** Resolves once a host has reported its status. Rejects if the election closes first. */
  static async open(election: HostElection, timeoutMs: number): Promise<HostStatus> {
    const status = new HostStatus(election, timeoutMs);
    await status.#keepAlive.during(
      new Promise<void>((resolve) => {
        const forget = status.subscribe(() => {
          if (status.#status === undefined && !election.host.ended) return;
          forget();
          resolve();
        });
        status.#notify();
      }),
    );
    if (status.#status === undefined) throw (await election.closed) ?? election.closedError;
    try {
      const { listens, backsUp, engine, config } = election;
      if (listens && engine === undefined)
        await status.#keepAlive.during(checkStore(election, status));
      if ((listens || backsUp) && config.mayHost !== false)
        await status.#keepAlive.during(claimPrecedence(election, status));
    } catch (error) {
      await election.close();
      throw error;
    }
    election.isStarting = false;
    return status;
  }

  /** The status that a host reported last. */
  get current(): EngineStatus {
    return this.#status!;
  }

  get ended(): boolean {
    return this.#election.host.ended;
  }

  get identity(): EngineStatus["identity"] {
    return this.current.identity;
  }

  get address(): string | undefined {
    return this.current.address;
  }

  get adminAddress(): string | undefined {
    return this.current.adminAddress;
  }

  get failure(): Error | undefined {
    return this.#election.failure;
  }

  get closed(): Promise<Error | undefined> {
    return this.#election.closed;
  }

  get state(): NodeState {
    if (this.failure !== undefined) return "failed";
    return this.ended ? "closed" : "running";
  }

  /** The node's leader, or `undefined` if it knows of none or no process is the host. */
  readonly leader: ChangeSource<LeaderInfo | undefined> = statusPart(this, (status) =>
    this.#isCurrent ? status.leader : undefined,
  );

  readonly membership: ChangeSource<MembershipSnapshot> = statusPart(
    this,
    (status) => status.membership,
  );

  /** Asks the host again and again, because the copy may stem from a host that has since died. */
  readiness(): ChangeSource<Readiness> {
    const { dataDir, hostState } = this.#election;
    let fresh: Readiness = { leader: undefined, waitsFor: describeSilence(dataDir, hostState) };
    const poll = async (listener: () => void, signal: AbortSignal): Promise<void> => {
      while (!signal.aborted) {
        fresh = await this.#fetch(signal).catch((error: Error) => ({
          leader: undefined,
          waitsFor: error.message,
        }));
        listener();
        await sleep(nodeClock, readyPollMs, { signal, ref: false }).catch(() => undefined);
      }
    };
    const host = this.#election.host;
    return {
      get current() {
        return fresh;
      },
      get ended() {
        return host.ended;
      },
      subscribe(listener) {
        const polling = new AbortController();
        void poll(listener, polling.signal);
        const unsubscribe = host.subscribe(listener);
        return () => {
          polling.abort();
          unsubscribe();
        };
      },
    };
  }

  /** Sends a control request to the host, and waits for the next host if there is none. */
  readonly control: ControlPort = (request, signal) => {
    const call = (): Promise<unknown> => this.#call(request, signal);
    const { pausedUntilMs } = this.#election;
    return this.#keepAlive.during(acrossTakeover(call, optionsOf(request.args), pausedUntilMs));
  };

  async #call(...[request, signal]: Parameters<ControlPort>): Promise<unknown> {
    const { engine, isClosed, closedError } = this.#election;
    if (isClosed) throw closedError;
    if (engine !== undefined) return await engine.control(request, signal);
    const release = this.#useCaller();
    const slow = nodeClock.setTimer(this.#timeoutMs / 3, () => this.#election.doubt());
    try {
      return await callHost(this.#caller!, request, { signal, timeoutMs: this.#timeoutMs });
    } catch (error) {
      throw isEngineError(error) && error !== signal?.reason
        ? this.#election.explain(error)
        : error;
    } finally {
      slow.cancel();
      release();
    }
  }

  /** Keeps the control connection open until the returned function is called. */
  #useCaller(): () => void {
    this.#caller ??= this.#election.link.controlCaller?.();
    this.#users += 1;
    return () => {
      this.#users -= 1;
      if (this.#users > 0) return;
      this.#caller?.close();
      this.#caller = undefined;
    };
  }

  #followHost(): void {
    const { host } = this.#election;
    // Only the flag has changed, not the host.
    if (host.current?.isSilent) return;
    this.#following?.abort();
    this.#following = undefined;
    if (!host.isPresent) {
      this.#isCurrent = false;
      this.#notify();
      return;
    }
    this.#following = new AbortController();
    void this.#follow(this.#following.signal);
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const { engine } = this.#election;
    const changes = engine?.leaderChanges.subscribe(() => {
      if (this.#status !== undefined) this.#update({ ...this.#status, leader: engine.leaderInfo });
    });
    signal.addEventListener("abort", () => changes?.(), { once: true });
    const release = engine === undefined ? this.#useCaller() : undefined;
    while (!signal.aborted) {
      // A host that does not respond is asked again, and its exit ends this loop.
      const status = await this.#fetch(signal).catch(() => undefined);
      if (signal.aborted) break;
      if (status !== undefined)
        this.#update(engine ? { ...status, leader: engine.leaderInfo } : status);
      const pollMs = status === undefined ? clusterPollMs : pollMsOf(status);
      if (pollMs === undefined || (engine !== undefined && status !== undefined)) break;
      await sleep(nodeClock, pollMs, { signal, ref: false }).catch(() => undefined);
    }
    release?.();
  }

  async #fetch(signal: AbortSignal): Promise<EngineStatus> {
    return (await this.#call({ method: "status", args: [] }, signal)) as EngineStatus;
  }

  #update(status: EngineStatus): void {
    this.#status = status;
    this.#isCurrent = true;
    this.#election.noteVoters(status.identity.nodeId, status.membership.members);
    this.#notify();
  }

  /** Calls `listener` whenever the status or the host may have changed. */
  subscribe(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  #notify(): void {
    for (const listener of [...this.#listeners]) listener();
  }
}

/** Whether the node has no peers. */
export function isAlone({ membership }: Pick<EngineStatus, "membership">): boolean {
  return membership.members.length + membership.learners.length === 1;
}

/** Whether the node has no peers and cannot get any. */
export function isIsolated(status: EngineStatus): boolean {
  return status.address === undefined && isAlone(status);
}

function pollMsOf(status: EngineStatus): number | undefined {
  const { leader, membership } = status;
  if (leader === undefined || membership.members.length > 1) return clusterPollMs;
  return isIsolated(status) ? undefined : alonePollMs;
}

import { randomInt } from "node:crypto";
import type { Clock } from "../../base/ports/clock.ts";
import type { CallOptions } from "../../client/api/client-types.ts";
import { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import type { TxnResult } from "../../client/api/kv/txn.ts";
import type { TxnCondition, TxnParts } from "../../client/api/kv/txn-steps.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { internalsOf } from "../recipe-ports.ts";

/**
 * Commits the attempts of one loop that reads, compares and retries, so that the loop takes turns
 * with others on the same keys (rule: turns). A commit may fail although its conditions hold.
 */
export class Turn {
  /** Whether the leader has made the last commit wait, so that the loop should not back off. */
  retryNow = false;
  readonly #clock: Clock;
  readonly #owner: Owner;
  readonly #serial: number;
  #startMs = 0;
  /** Set while the leader keeps other transactions waiting for the next commit. */
  #awaited: { readonly client: CoordinationClient; readonly parts: TxnParts } | undefined;

  constructor(client: CoordinationClient) {
    this.#clock = AbstractKvClient.clockOf(client);
    const store = internalsOf(client).storeKey ?? client;
    const owner = owners.get(store) ?? { id: nextNumber(this.#clock), lastSerial: 0, revision: 0 };
    if (owner.lastSerial === 0) owners.set(store, owner);
    owner.lastSerial = (owner.lastSerial % serialMax) + 1;
    this.#owner = owner;
    this.#serial = owner.lastSerial;
  }

  /** The revision of this process's latest commit. An attempt that reads an older one may well fail. */
  get knownRevision(): number {
    return this.#owner.revision;
  }

  /** Call before the first read of each attempt. */
  beginAttempt(): void {
    this.retryNow = false;
    this.#startMs = this.#clock.nowMs();
  }

  /**
   * Commits `parts` through `client`, which may be a session. The `else` steps may only read, and a
   * leader that gives turns leaves out their results.
   */
  async commit(
    client: CoordinationClient,
    parts: TxnParts,
    options?: CallOptions,
  ): Promise<TxnResult> {
    const attemptMs = this.#clock.nowMs() - this.#startMs;
    const claim = { owner: this.#owner.id, serial: this.#serial, attemptMs };
    this.#awaited = undefined;
    const result = await client.txn().of(parts, claim).commit(options);
    this.#owner.revision = Math.max(this.#owner.revision, result.revision);
    this.retryNow = result.retryNow === true;
    if (this.retryNow) this.#awaited = { client, parts };
    return result;
  }

  /** Call when the loop ends. Gives an unused turn back, with a commit that has no steps. Never rejects. */
  end(): Promise<unknown> | undefined {
    if (this.#awaited === undefined) return undefined;
    const { client, parts } = this.#awaited;
    const carrier = parts.if!.filter(canCarryClaim).slice(0, 1);
    // If this fails, the turn expires.
    return this.commit(client, { if: carrier }).catch(() => undefined);
  }
}

function canCarryClaim(condition: TxnCondition): boolean {
  return !("value" in condition);
}

interface Owner {
  readonly id: number;
  lastSerial: number;
  revision: number;
}

const owners = new WeakMap<object, Owner>();
const serialMax = 2 ** 30;
const lastNumbers = new WeakMap<Clock, number>();

/** Returns a 32-bit number that other processes are unlikely to use. A collision only costs a turn. */
function nextNumber(clock: Clock): number {
  // Only real clocks have a date shift. A simulation must be repeatable, so it uses the time.
  const last =
    lastNumbers.get(clock) ?? (clock.dateShiftMs ? randomInt(2 ** 32) : clock.nowMs() * 1e6);
  const next = (last + 1) >>> 0;
  lastNumbers.set(clock, next);
  return next;
}

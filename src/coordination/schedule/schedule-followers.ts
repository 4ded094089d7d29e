import { type EngineError, isEngineError } from "../../base/errors.ts";
import type { KeyRecord } from "../../client/api/watch-types.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { PrefixFollower, type RecordChange } from "../follow/prefix-follower.ts";
import { isAccessError } from "../internal/passing-errors.ts";
import { internalsOf, portsOf } from "../recipe-ports.ts";

/** A schedule whose keys are followed. */
export interface FollowedSchedule {
  readonly client: CoordinationClient;
  readonly prefix: string;
  /** Called when its keys may have changed. */
  onChange(): void;
  /** Returns whether to keep trying after an error that is not transient. */
  outlasts(error: unknown): boolean;
  /** Called when the watch is established. */
  onLive(): void;
  /** Called when its keys can no longer be followed. */
  onFailure(error: unknown): void;
  /** Called when the node has no capacity for the watch. The keys are then polled. */
  onNoWatch(error: EngineError): void;
}

/** The keys of a schedule, and possibly of others, at one revision. */
export interface FollowedKeys {
  /** `undefined` before the first read. */
  readonly revision: number | undefined;
  readonly records: ReadonlyMap<string, KeyRecord>;
}

const ownLimits = { entriesMax: 100, bytesMax: 1024 * 1024 };
const sharedLimits = { entriesMax: 200_000, bytesMax: 64 * 1024 * 1024 };

/**
 * Follows the keys of all schedules of one engine or remote client with a single watch, on the
 * longest prefix that they have in common. If the user may not read that prefix, or it holds too
 * much, each schedule gets its own watch.
 */
export class ScheduleFollowers {
  readonly #owner: CoordinationClient;
  /** The schedules by prefix. A process may run several copies of one schedule. */
  readonly #schedules = new Map<string, readonly FollowedSchedule[]>();
  #shared: { readonly prefix: string; readonly follower: PrefixFollower } | undefined;
  /** One follower for each schedule, once sharing has failed. */
  #own: Map<FollowedSchedule, PrefixFollower> | undefined;

  constructor(owner: CoordinationClient) {
    this.#owner = owner;
  }

  add(schedule: FollowedSchedule): void {
    const { prefix } = schedule;
    this.#schedules.set(prefix, [schedule].concat(this.#schedules.get(prefix) ?? []));
    if (this.#own !== undefined) this.#own.set(schedule, ownFollower(schedule));
    else this.#share(commonPrefix(this.#shared?.prefix ?? prefix, prefix));
  }

  remove(schedule: FollowedSchedule): void {
    const { prefix } = schedule;
    const others = this.#schedules.get(prefix)?.filter((other) => other !== schedule) ?? [];
    if (others.length > 0) this.#schedules.set(prefix, others);
    else this.#schedules.delete(prefix);
    this.#own?.get(schedule)?.close();
    this.#own?.delete(schedule);
    if (this.#schedules.size > 0) return;
    this.#shared?.follower.close();
    this.#shared = undefined;
    this.#own = undefined;
  }

  /** Returns the current keys of a schedule, or `undefined` if it has been removed. */
  keysOf(schedule: FollowedSchedule): FollowedKeys | undefined {
    return this.#own?.get(schedule) ?? this.#shared?.follower;
  }

  #share(prefix: string): void {
    if (prefix === this.#shared?.prefix) return;
    this.#shared?.follower.close();
    let hasRead = false;
    const follower = new PrefixFollower({
      ports: portsOf(this.#owner),
      prefix,
      ...sharedLimits,
      onChanges: (changes) => {
        // The first read also ends the wait of schedules that have no keys yet.
        for (const schedule of hasRead ? this.#changedBy(changes) : this.#all())
          schedule.onChange();
        hasRead = true;
      },
      onLiveChange: () => undefined,
      onFailure: (error) => this.#onSharedFailure(error),
      onNoWatch: (error) => {
        for (const schedule of this.#all()) schedule.onNoWatch(error);
      },
    });
    this.#shared = { prefix, follower };
  }

  #onSharedFailure(error: unknown): void {
    const schedules = this.#all();
    this.#shared = undefined;
    if (isAccessError(error) || isEngineError(error, "RATE_LIMITED")) {
      this.#own = new Map(schedules.map((schedule) => [schedule, ownFollower(schedule)]));
    } else for (const schedule of schedules) schedule.onFailure(error);
  }

  #all(): FollowedSchedule[] {
    return [...this.#schedules.values()].flat();
  }

  #changedBy(changes: readonly RecordChange[]): FollowedSchedule[] {
    return changes.flatMap(({ key }) => {
      return this.#schedules.get(key.slice(0, key.lastIndexOf("/") + 1)) ?? [];
    });
  }
}

function ownFollower(schedule: FollowedSchedule): PrefixFollower {
  return new PrefixFollower({
    ports: portsOf(schedule.client),
    prefix: schedule.prefix,
    ...ownLimits,
    onChanges: () => schedule.onChange(),
    onLiveChange: (isLive) => isLive && schedule.onLive(),
    outlasts: (error) => schedule.outlasts(error),
    onFailure: (error) => schedule.onFailure(error),
    onNoWatch: (error) => schedule.onNoWatch(error),
  });
}

function commonPrefix(a: string, b: string): string {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length += 1;
  return a.slice(0, length);
}

const ofOwner = new WeakMap<CoordinationClient, ScheduleFollowers>();

/** Returns the followers that `client` shares with the other clients of its engine. */
export function followersOf(client: CoordinationClient): ScheduleFollowers {
  const owner = internalsOf(client).leaseOwner ?? client;
  const followers = ofOwner.get(owner) ?? new ScheduleFollowers(owner);
  ofOwner.set(owner, followers);
  return followers;
}

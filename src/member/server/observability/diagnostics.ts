import { channel } from "node:diagnostics_channel";
import type { LogId } from "../../../base/ids.ts";
import type { LeaderInfo } from "../../../client/api/client-types.ts";
import type { RoleChange } from "../../../raft/effects.ts";
import type { MembershipConfiguration } from "../../../raft/membership/configuration.ts";
import type { NodeIdentity } from "../../../raft/ports/storage-engine.ts";
import type { Driver } from "../../node/driver/driver.ts";
import type { DriverObserver } from "../../node/driver/observer.ts";
import type { RefusedConnection } from "../wire/connection-gate.ts";

/** Identifies the node that published a diagnostics message. */
export type DiagnosticsSource = Pick<NodeIdentity, "nodeId" | "clusterId">;

/**
 * The events that nodes publish on `node:diagnostics_channel`, by channel name. Each message also
 * has the fields of `DiagnosticsSource`. Listeners run synchronously inside the node, so keep them
 * fast. Node.js treats an error thrown by a listener as an uncaught exception.
 *
 * @example
 * import { subscribe } from "node:diagnostics_channel";
 * subscribe("d-engine:role-change", (message) => {
 *   const { role, reason } = message as DiagnosticsMessage<"d-engine:role-change">;
 *   console.log(`${role}: ${reason}`);
 * });
 */
export interface DiagnosticsEvents {
  /** The role, term or leader changed, or the node started another pre-vote. */
  "d-engine:role-change": RoleChange;
  /** The leader changed. `leader` is `undefined` while no leader is ready to serve. */
  "d-engine:leader-change": { readonly leader: LeaderInfo | undefined };
  "d-engine:membership-applied": { readonly configuration: MembershipConfiguration };
  "d-engine:snapshot-made": SnapshotFacts & { readonly tookMs: number };
  /** A snapshot from another node replaced this node's state. */
  "d-engine:snapshot-installed": SnapshotFacts;
  /** The log took 100 ms or longer to make a batch durable. */
  "d-engine:slow-write": { readonly tookMs: number };
  /** The disk filled up or has free space again. Writes are rejected while `available` is false. */
  "d-engine:disk-room": { readonly available: boolean };
  "d-engine:connection-refused": RefusedConnection;
  /** The node stopped with a fatal error. Not published on a normal close. */
  "d-engine:node-failed": { readonly error: Error };
}

/** The message that subscribers of the channel `Name` receive: the event plus its source node. */
export type DiagnosticsMessage<Name extends keyof DiagnosticsEvents> = DiagnosticsEvents[Name] &
  DiagnosticsSource;

interface SnapshotFacts {
  readonly lastIncluded: LogId;
  readonly bytes: number;
}

const channels: { readonly [Name in keyof DiagnosticsEvents]: ReturnType<typeof channel> } = {
  "d-engine:role-change": channel("d-engine:role-change"),
  "d-engine:leader-change": channel("d-engine:leader-change"),
  "d-engine:membership-applied": channel("d-engine:membership-applied"),
  "d-engine:snapshot-made": channel("d-engine:snapshot-made"),
  "d-engine:snapshot-installed": channel("d-engine:snapshot-installed"),
  "d-engine:slow-write": channel("d-engine:slow-write"),
  "d-engine:disk-room": channel("d-engine:disk-room"),
  "d-engine:connection-refused": channel("d-engine:connection-refused"),
  "d-engine:node-failed": channel("d-engine:node-failed"),
};

/** The names of all diagnostics channels. */
export const DIAGNOSTICS_CHANNELS = Object.keys(channels) as readonly (keyof DiagnosticsEvents)[];

/** Publishes one node's diagnostics events. Without subscribers, an event costs one flag check. */
export class Diagnostics implements DriverObserver {
  readonly #source: DiagnosticsSource;

  constructor({ nodeId, clusterId }: DiagnosticsSource) {
    this.#source = { nodeId, clusterId };
  }

  /** Subscribes to the driver's leader, membership and failure events. */
  follow(driver: Pick<Driver<unknown>, "leader" | "subscribeMembership" | "closed">): void {
    const leads = (leader: LeaderInfo | undefined): void =>
      this.#publish("d-engine:leader-change", { leader });
    if (driver.leader.current !== undefined) leads(driver.leader.current);
    driver.leader.subscribe(leads);
    driver.subscribeMembership((configuration) =>
      this.#publish("d-engine:membership-applied", { configuration }),
    );
    void driver.closed.then((error) => {
      if (error !== undefined) this.#publish("d-engine:node-failed", { error });
    });
  }

  roleChanged(change: RoleChange): void {
    this.#publish("d-engine:role-change", change);
  }

  snapshotMade({ lastIncluded, bytes }: SnapshotFacts, tookMs: number): void {
    this.#publish("d-engine:snapshot-made", { lastIncluded, bytes, tookMs });
  }

  snapshotInstalled({ lastIncluded, bytes }: SnapshotFacts): void {
    this.#publish("d-engine:snapshot-installed", { lastIncluded, bytes });
  }

  slowWrite(tookMs: number): void {
    this.#publish("d-engine:slow-write", { tookMs });
  }

  diskRoom(available: boolean): void {
    this.#publish("d-engine:disk-room", { available });
  }

  connectionRefused(refused: RefusedConnection): void {
    this.#publish("d-engine:connection-refused", refused);
  }

  #publish<Name extends keyof DiagnosticsEvents>(name: Name, event: DiagnosticsEvents[Name]): void {
    const to = channels[name];
    if (to.hasSubscribers) to.publish({ ...this.#source, ...event });
  }
}

import type { MembershipChange } from "../../../raft/entry.ts";
import { admin, cluster } from "../../../wire/proto/index.ts";
import { pathOf } from "../../../wire/rpc/method-path.ts";
import { ADMIN_CALLS, BACK_UP_TIMEOUT_MS } from "../../api/admin/admin-calls.ts";
import type {
  BackedUp,
  BackUpOptions,
  ChangeOptions,
  ClusterAdmin,
  ClusterMembers,
  MembersChanged,
  NewMember,
  NodeReport,
  ReplaceOptions,
  SnapshotInfo,
  SnapshotOptions,
  Verification,
} from "../../api/admin/cluster-admin.ts";
import {
  compactRevisionOf,
  keyRequestOf,
  listRequestOf,
  spaceRequestOf,
} from "../../api/admin/space-requests.ts";
import type {
  Compacted,
  CompactOptions,
  DescribeKeyOptions,
  KeyDescription,
  KeyListing,
  ListKeysOptions,
  SpaceOptions,
  SpaceReport,
} from "../../api/admin/space-types.ts";
import { checkNoOptions } from "../../api/arguments/no-options.ts";
import type { Bytes, CallOptions } from "../../api/client-types.ts";
import {
  type ConnectOptions,
  type ResolvedConnectOptions,
  resolveConnectOptions,
} from "../../connections/connect-options.ts";
import type { ConnectionPorts } from "../../connections/connection-ports.ts";
import { clusterPorts } from "../../connections/default-ports.ts";
import { decodeAnswer, encodeRequest } from "../../protocol/wire-messages.ts";
import { leaderOf } from "../../routing/discovery.ts";
import type { Route } from "../../routing/leader-cache.ts";
import { AdminCaller } from "./admin-caller.ts";
import {
  additionOf,
  checkedId,
  decodeBackedUp,
  decodeChanged,
  decodeSaved,
  decodeStatus,
  decodeVerification,
  encodeBackUp,
  encodeChange,
  encodeSnapshotRequest,
  encodeTransfer,
  promotionOf,
  removalOf,
} from "./admin-messages.ts";
import { sealedBackup } from "./backup.ts";
import { downloadFrom } from "./download.ts";
import { replaceMember } from "./replace-member.ts";
import { SpaceCalls } from "./space-calls.ts";

/**
 * Creates an admin client for the cluster at `endpoints`. The client connects on the first call.
 *
 * @throws EngineError `INVALID_ADDRESS` or `INVALID_REQUEST` for invalid arguments
 * @example
 * await using admin = connectAdmin(["127.0.0.1:9081"]);
 * await admin.transferLeadership(2);
 */
export function connectAdmin(
  endpoints: readonly string[],
  options: ConnectOptions = {},
): ClusterAdmin {
  const resolved = resolveConnectOptions(endpoints, options);
  return new RemoteAdmin(resolved, clusterPorts(resolved));
}

/** Like `connectAdmin`, with the endpoints, TLS settings and user of a client. @internal */
export function connectAdminLike(client: {
  readonly connectOptions: ResolvedConnectOptions;
}): ClusterAdmin {
  return new RemoteAdmin(client.connectOptions, clusterPorts(client.connectOptions));
}

/** The admin client through which a node reaches its leader. @internal */
export interface PeerAdmin extends ClusterAdmin {
  readonly spaceCalls: SpaceCalls;
}

/** Like `connectAdmin`, but asks `endpoints` for the addresses at each attempt. @internal */
export function connectPeerAdmin(
  endpoints: () => readonly string[],
  options: ConnectOptions,
): PeerAdmin {
  const resolved = resolveConnectOptions(endpoints(), options);
  return new RemoteAdmin(resolved, clusterPorts(resolved), endpoints);
}

class RemoteAdmin implements PeerAdmin {
  readonly spaceCalls: SpaceCalls;
  readonly #options: ResolvedConnectOptions;
  readonly #ports: ConnectionPorts;
  readonly #caller: AdminCaller;

  constructor(
    options: ResolvedConnectOptions,
    ports: ConnectionPorts,
    endpoints?: () => readonly string[],
  ) {
    this.#options = options;
    this.#ports = ports;
    this.#caller = new AdminCaller(options, ports, endpoints);
    this.spaceCalls = new SpaceCalls(this.#caller);
  }

  async members(options?: CallOptions): Promise<ClusterMembers> {
    ADMIN_CALLS.members(options);
    const timeoutMs = options?.timeoutMs ?? this.#options.timeoutMs;
    const { clock } = this.#ports;
    const sinceMs = clock.nowMs();
    const asked = this.#caller.cache.leader?.address;
    const view = await this.#view(options);
    const leader = leaderOf(view);
    // Ask the leader too: a follower may not have applied the latest change, so a caller that has
    // just added a member might not see it.
    if (leader === undefined || leader.address === asked) return view;
    const leftMs = timeoutMs - (clock.nowMs() - sinceMs);
    return await this.#view({ ...options, timeoutMs: Math.max(1, leftMs) });
  }

  async #view(options?: CallOptions): Promise<ClusterMembers> {
    const request = { kind: "metadata" } as const;
    const view = await this.#caller.run(
      {
        operation: "read",
        route: "leader",
        path: pathOf(cluster.ClusterManagementService.method.getClusterMetadata),
        body: encodeRequest(request),
        decode: (body) => decodeAnswer(request, body) as ClusterMembers,
      },
      options,
    );
    this.#caller.cache.learn(view.members, leaderOf(view));
    return view;
  }

  async status(options?: CallOptions): Promise<NodeReport> {
    ADMIN_CALLS.status(options);
    return await this.#status("any", options);
  }

  #status(route: Route, options?: CallOptions): Promise<NodeReport> {
    return this.#caller.run(
      {
        operation: "read",
        route,
        path: pathOf(admin.AdminService.method.status),
        body: new Uint8Array(0),
        decode: decodeStatus,
      },
      options,
    );
  }

  async addMember(member: NewMember, options?: ChangeOptions): Promise<MembersChanged> {
    ADMIN_CALLS.member({ member });
    ADMIN_CALLS.addMember(options);
    return await this.#change(additionOf(member), options);
  }

  async removeMember(
    ids: number | readonly number[],
    options?: ChangeOptions,
  ): Promise<MembersChanged> {
    ADMIN_CALLS.removeMember(options);
    return await this.#change(removalOf(ids), options);
  }

  async replaceMember(id: number, options?: ReplaceOptions): Promise<MembersChanged> {
    ADMIN_CALLS.replaceMember(options);
    const admin = {
      members: (call?: CallOptions) => this.members(call),
      addMember: (member: NewMember, call?: ChangeOptions) => this.addMember(member, call),
      removeMember: (removed: number | readonly number[], call?: ChangeOptions) =>
        this.removeMember(removed, call),
      leaderStatus: (call: CallOptions) => this.#status("leader", call),
      clock: this.#ports.clock,
    };
    return await replaceMember(admin, id, { timeoutMs: this.#options.timeoutMs, ...options });
  }

  async promoteMember(
    ids: number | readonly number[],
    options?: ChangeOptions,
  ): Promise<MembersChanged> {
    ADMIN_CALLS.promoteMember(options);
    return await this.#change(promotionOf(ids), options);
  }

  async transferLeadership(id: number, options?: CallOptions): Promise<void> {
    ADMIN_CALLS.transferLeadership(options);
    await this.#caller.run(
      {
        operation: "write",
        route: "leader",
        path: pathOf(admin.AdminService.method.transferLeadership),
        body: encodeTransfer(checkedId(id)),
        decode: () => undefined,
      },
      options,
    );
  }

  async verify(options?: CallOptions): Promise<Verification> {
    ADMIN_CALLS.verify(options);
    return await this.#caller.run(
      {
        operation: "read",
        route: "leader",
        path: pathOf(admin.AdminService.method.verify),
        body: new Uint8Array(0),
        decode: decodeVerification,
      },
      options,
    );
  }

  async backUp(options?: BackUpOptions): Promise<BackedUp> {
    ADMIN_CALLS.backUp(options);
    return await this.#caller.run(
      {
        // As a read, a failed upload would be repeated until the timeout.
        operation: "write",
        route: "leader",
        path: pathOf(admin.AdminService.method.backUp),
        body: encodeBackUp(options?.full === true),
        decode: decodeBackedUp,
      },
      { ...options, timeoutMs: options?.timeoutMs ?? BACK_UP_TIMEOUT_MS },
    );
  }

  async space(options?: SpaceOptions): Promise<SpaceReport> {
    return await this.spaceCalls.report(spaceRequestOf(options), options);
  }

  async compact(options?: CompactOptions): Promise<Compacted> {
    await this.spaceCalls.compactHistory(compactRevisionOf(options), options);
    return await this.spaceCalls.release(options);
  }

  async listKeys(options?: ListKeysOptions): Promise<KeyListing> {
    return await this.spaceCalls.list(listRequestOf(options), options);
  }

  async describeKey(key: Bytes, options?: DescribeKeyOptions): Promise<KeyDescription | undefined> {
    const { entries } = await this.spaceCalls.list(keyRequestOf(key, options), options);
    return entries.find((entry) => entry.kind === "key");
  }

  async saveSnapshot(options?: SnapshotOptions): Promise<SnapshotInfo> {
    ADMIN_CALLS.saveSnapshot(options);
    return await this.#caller.run(
      {
        operation: "read",
        route: "any",
        path: pathOf(admin.AdminService.method.saveSnapshot),
        body: encodeSnapshotRequest(options?.consistency === "eventual"),
        decode: decodeSaved,
      },
      options,
    );
  }

  async *downloadSnapshot(given?: SnapshotOptions): AsyncGenerator<Uint8Array, void> {
    ADMIN_CALLS.downloadSnapshot(given);
    const options = given ?? {};
    const { signal } = options;
    signal?.throwIfAborted();
    // Nothing has been yielded yet, so it is safe to retry, for example after a leader change.
    const download = await this.#caller.retrying(
      { operation: "read", route: "any" },
      options,
      (address) => downloadFrom(address, this.#caller, this.#ports.clock, options),
    );
    try {
      yield* sealedBackup(download.pieces, download.checksum);
    } catch (error) {
      signal?.throwIfAborted();
      throw error;
    } finally {
      download.end();
    }
  }

  async close(...extra: []): Promise<void> {
    checkNoOptions("close", extra);
    this.#caller.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #change(change: MembershipChange, options: ChangeOptions = {}): Promise<MembersChanged> {
    return this.#caller.run(
      {
        operation: "write",
        route: "leader",
        path: pathOf(cluster.ClusterManagementService.method.updateClusterConf),
        body: encodeChange(change, options.version),
        decode: decodeChanged,
      },
      { timeoutMs: this.#options.timeoutMs, ...options },
    );
  }
}

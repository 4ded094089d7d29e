import { EngineError } from "../../../base/errors.ts";
import type { LogIndex, NodeId } from "../../../base/ids.ts";
import { ADMIN_CALLS, BACK_UP_TIMEOUT_MS } from "../../../client/api/admin/admin-calls.ts";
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
} from "../../../client/api/admin/cluster-admin.ts";
import {
  compactRevisionOf,
  keyRequestOf,
  type ListRequest,
  listRequestOf,
  spaceRequestOf,
} from "../../../client/api/admin/space-requests.ts";
import type {
  Compacted,
  CompactOptions,
  DescribeKeyOptions,
  KeyDescription,
  KeyListing,
  ListKeysOptions,
  SpaceOptions,
  SpaceReport,
} from "../../../client/api/admin/space-types.ts";
import { hasOptions, rejectOptions } from "../../../client/api/arguments/no-options.ts";
import type { Bytes, CallOptions } from "../../../client/api/client-types.ts";
import {
  additionOf,
  checkedId,
  promotionOf,
  removalOf,
} from "../../../client/remote/admin/admin-messages.ts";
import { sealedBackup } from "../../../client/remote/admin/backup.ts";
import { connectPeerAdmin, type PeerAdmin } from "../../../client/remote/admin/remote-admin.ts";
import { replaceMember } from "../../../client/remote/admin/replace-member.ts";
import type { RoleKind } from "../../../raft/effects.ts";
import type { MembershipChange } from "../../../raft/entry.ts";
import type { SnapshotLabel } from "../../../raft/message.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import type { LeaderLink } from "../../node/clients/leader-link.ts";
import {
  type AdminNode,
  saveFreshSnapshot,
  streamFreshSnapshot,
} from "../../node/kv-node/admin-node.ts";
import type { Caller } from "../../node/kv-node/caller.ts";
import type { LocalNode, ReadRequestOptions } from "../../node/kv-node/local-node.ts";
import { usableLeader } from "../../node/services/cluster-view.ts";
import { adminLink } from "../node-client.ts";
import type { NodeSecurity } from "../security/node-security.ts";
import { backUpNow } from "../services/back-up.ts";
import { spaceOf } from "../services/space.ts";
import { verifyMembers } from "../services/verify.ts";
import { reportOf } from "./node-report.ts";

const pieceBytes = 256 * 1024;

/** The user on whose behalf admin calls are made. */
export interface Actor {
  readonly caller: Caller;
  /** The token that authenticates the user to other nodes, if there is one. */
  readonly token: string | undefined;
}

/** Administers a cluster through an in-process node, forwarding leader-only operations. */
export class EmbeddedAdmin implements ClusterAdmin {
  readonly #node: LocalNode;
  readonly #admin: AdminNode;
  readonly #timeoutMs: number;
  readonly #caller: Caller | undefined;
  readonly #link: LeaderLink<PeerAdmin>;

  /** Without `actor`, calls run as the embedding program, which has full access. */
  constructor(
    node: LocalNode,
    admin: AdminNode,
    security: Pick<NodeSecurity, "clientTls">,
    timeoutMs: number,
    actor?: Actor,
  ) {
    this.#node = node;
    this.#admin = admin;
    this.#timeoutMs = timeoutMs;
    this.#caller = actor?.caller;
    const token = actor && (() => actor.token);
    this.#link = adminLink(node, security, timeoutMs, connectPeerAdmin, token);
  }

  async members(options?: CallOptions): Promise<ClusterMembers> {
    ADMIN_CALLS.members(options);
    this.#admin.checkServing?.();
    const status = this.#node.status();
    const { nodeId, role, leaderId, configuration } = status;
    const { members, logId } = configuration;
    const roleOf = (id: NodeId): RoleKind | undefined =>
      id === nodeId ? role : id === leaderId ? "leader" : undefined;
    return {
      version: Math.min(logId.index, status.commitIndex),
      leaderId: usableLeader(status)?.id,
      members: members.map((member) => ({ ...member, role: roleOf(member.id) })),
    };
  }

  async status(options?: CallOptions): Promise<NodeReport> {
    ADMIN_CALLS.status(options);
    this.#admin.checkServing?.();
    return reportOf(this.#node.status(), this.#node.space?.usage());
  }

  async addMember(member: NewMember, options?: ChangeOptions): Promise<MembersChanged> {
    ADMIN_CALLS.member({ member });
    ADMIN_CALLS.addMember(options);
    return await this.#change(additionOf(member), options, (admin, rest) =>
      admin.addMember(member, rest),
    );
  }

  async removeMember(
    ids: number | readonly number[],
    options?: ChangeOptions,
  ): Promise<MembersChanged> {
    ADMIN_CALLS.removeMember(options);
    return await this.#change(removalOf(ids), options, (admin, rest) =>
      admin.removeMember(ids, rest),
    );
  }

  async replaceMember(id: number, options?: ReplaceOptions): Promise<MembersChanged> {
    ADMIN_CALLS.replaceMember(options);
    this.#node.auth.checkRoot(this.#caller, "change the members");
    const timed = { timeoutMs: this.#timeoutMs, ...options };
    return await this.#link.atLeader(
      async () => {
        const { role, leaderReady, nodeId } = this.#node.status();
        if (role !== "leader" || !leaderReady) {
          throw new EngineError("NOT_LEADER", `node ${nodeId} is not the leader`);
        }
        const leaderStatus = (call: CallOptions) => this.status(call);
        const own = {
          members: this.members.bind(this),
          addMember: this.addMember.bind(this),
          removeMember: this.removeMember.bind(this),
        };
        return await replaceMember({ ...own, leaderStatus, clock: nodeClock }, id, timed);
      },
      (admin, rest) => admin.replaceMember(id, rest),
      timed,
    );
  }

  async promoteMember(
    ids: number | readonly number[],
    options?: ChangeOptions,
  ): Promise<MembersChanged> {
    ADMIN_CALLS.promoteMember(options);
    return await this.#change(promotionOf(ids), options, (admin, rest) =>
      admin.promoteMember(ids, rest),
    );
  }

  async transferLeadership(id: number, options?: CallOptions): Promise<void> {
    ADMIN_CALLS.transferLeadership(options);
    const target = checkedId(id);
    this.#node.auth.checkRoot(this.#caller, "transfer leadership");
    await this.#link.atLeader(
      async () => await this.#admin.transferLeadership(target),
      (admin, rest) => admin.transferLeadership(id, rest),
      options,
    );
  }

  async verify(options?: CallOptions): Promise<Verification> {
    ADMIN_CALLS.verify(options);
    const timed = { timeoutMs: this.#timeoutMs, ...options };
    return await this.#link.atLeader(
      () => verifyMembers(this.#node, { ...timed, caller: this.#caller }),
      (admin, rest) => admin.verify(rest),
      timed,
    );
  }

  async backUp(options?: BackUpOptions): Promise<BackedUp> {
    ADMIN_CALLS.backUp(options);
    return await this.#link.atLeader(
      () => backUpNow(this.#node, options?.full === true, { ...options, caller: this.#caller }),
      (admin, rest) => admin.backUp(rest),
      { ...options, timeoutMs: options?.timeoutMs ?? BACK_UP_TIMEOUT_MS },
    );
  }

  async space(options?: SpaceOptions): Promise<SpaceReport> {
    return await spaceOf(this.#node).report(spaceRequestOf(options), this.#bounds(options));
  }

  async compact(options?: CompactOptions): Promise<Compacted> {
    const revision = compactRevisionOf(options);
    const space = spaceOf(this.#node);
    await this.#link.atLeader(
      () => space.compactHistory(revision, this.#node, this.#bounds(options)),
      (admin, rest) => admin.spaceCalls.compactHistory(revision, rest),
      options,
    );
    return await space.release(this.#bounds(options));
  }

  async listKeys(options?: ListKeysOptions): Promise<KeyListing> {
    return await this.#list(listRequestOf(options), options);
  }

  async describeKey(key: Bytes, options?: DescribeKeyOptions): Promise<KeyDescription | undefined> {
    const { entries } = await this.#list(keyRequestOf(key, options), options);
    return entries.find((entry) => entry.kind === "key");
  }

  async saveSnapshot(options?: SnapshotOptions): Promise<SnapshotInfo> {
    ADMIN_CALLS.saveSnapshot(options);
    return infoOf(await saveFreshSnapshot(this.#node, this.#admin, this.#freshness(options)));
  }

  async *downloadSnapshot(options?: SnapshotOptions): AsyncGenerator<Uint8Array, void> {
    ADMIN_CALLS.downloadSnapshot(options);
    yield* streamFreshSnapshot(this.#node, this.#admin, this.#freshness(options), (frozen) =>
      sealedBackup(frozen.pieces(pieceBytes)),
    );
  }

  /** Other processes call this object too, so the next forwarded call connects again. */
  close(...extra: []): Promise<void> {
    if (hasOptions(extra)) return rejectOptions("close", extra);
    return this.#link.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #list(request: ListRequest, options: CallOptions | undefined): Promise<KeyListing> {
    return this.#link.atLeader(
      () => spaceOf(this.#node).list(request, this.#bounds(options)),
      (admin, rest) => admin.spaceCalls.list(request, rest),
      options,
    );
  }

  #bounds(options: CallOptions | undefined): ReadRequestOptions {
    return { caller: this.#caller, signal: options?.signal, timeoutMs: options?.timeoutMs };
  }

  /** Checks that the caller may take a snapshot, and converts its options. */
  #freshness({ consistency, signal, timeoutMs }: SnapshotOptions = {}) {
    this.#node.auth.checkRoot(this.#caller, "take snapshots");
    return { eventual: consistency === "eventual", signal, timeoutMs };
  }

  async #change(
    change: MembershipChange,
    options: ChangeOptions = {},
    there: (admin: ClusterAdmin, options: ChangeOptions) => Promise<MembersChanged>,
  ): Promise<MembersChanged> {
    this.#node.auth.checkRoot(this.#caller, "change the members");
    const timed = { timeoutMs: this.#timeoutMs, ...options };
    const version = options.version as LogIndex | undefined;
    return await this.#link.atLeader(
      async () => {
        const { logId } = await this.#admin.changeMembership(change, { ...timed, version });
        return { version: logId.index };
      },
      there,
      timed,
    );
  }
}

function infoOf({ lastIncluded, checksum, bytes }: SnapshotLabel): SnapshotInfo {
  return { lastIncluded, checksum: Buffer.from(checksum).toString("hex"), bytes };
}

import { EngineError, type LeaderHint } from "../../src/base/errors.ts";
import { LOG_ORIGIN, type LogIndex, type NodeId, nodeId, type Term } from "../../src/base/ids.ts";
import type { KeyValue } from "../../src/client/index.ts";
import { type Health, judgeHealth } from "../../src/member/node/driver/condition/health.ts";
import type { MembershipListener } from "../../src/member/node/driver/membership/membership-feed.ts";
import type {
  DeadlineOptions,
  MembershipChangeOptions,
} from "../../src/member/node/driver/request-options.ts";
import type {
  LocalMembership,
  LocalNode,
  LocalNodeStatus,
  ReadRequestOptions,
  WatchRequestOptions,
  WriteOutcome,
} from "../../src/member/node/kv-node/local-node.ts";
import type { NodeAuth } from "../../src/member/node/kv-node/node-auth.ts";
import type { LocalWatch, WatchSpec } from "../../src/member/node/watch/local-watch.ts";
import type { WatchHub } from "../../src/member/node/watch/watch-hub.ts";
import type { MembershipChange } from "../../src/raft/entry.ts";
import { changeConfiguration } from "../../src/raft/membership/change-configuration.ts";
import type { Member, MembershipConfiguration } from "../../src/raft/membership/configuration.ts";
import type { NodeIdentity } from "../../src/raft/ports/storage-engine.ts";
import { KvStateMachine } from "../../src/store/kv/kv-state-machine.ts";
import type { KvQuery, KvQueryResult } from "../../src/wire/codec/kv-command.ts";
import { decodeKvQuery } from "../../src/wire/codec/kv-query-decoder.ts";
import { client, fromBinary } from "../../src/wire/proto/index.ts";

/**
 * A fake node whose cluster shares one map. Simulates any role or fault that a gRPC service or
 * client can encounter, without elections. Changes to its fields take effect on the next call.
 */
export class MapNode implements LocalNode {
  /** Authentication is always disabled. */
  readonly auth: NodeAuth = {
    state: new KvStateMachine().auth,
    checkRoot: () => undefined,
    checkUser: () => undefined,
    change: () => Promise.reject(new EngineError("UNIMPLEMENTED", "MapNode has no users")),
  };
  readonly #id: NodeId;
  readonly #shared: SharedState;
  /** Thrown by every write or read while set. */
  refusal: EngineError | undefined;
  /** While true, calls hang until their signal aborts. */
  hangs = false;
  /** Whether this node is ready to serve when it is the leader. */
  ready = true;
  stopped = false;
  /** The simulated age of the oldest unfinished disk write. */
  diskWaitMs = 0;
  /** Serves watches. Writes to this node do not reach it. */
  hub: WatchHub | undefined;
  /** The result returned for every query. */
  queryResult: KvQueryResult = { kind: "leases", ids: [] };
  /** Extra fields added to every write's outcome. */
  outcome: Pick<WriteOutcome, "detail"> = {};
  readonly queries: KvQuery[] = [];
  readonly seen: {
    readonly kind: "write" | "read" | "scan" | "query";
    readonly options: ReadRequestOptions;
  }[] = [];

  constructor(id: number, shared: SharedState) {
    this.#id = nodeId(id);
    this.#shared = shared;
  }

  get identity(): NodeIdentity {
    const { members } = this.#shared;
    return {
      nodeId: this.#id,
      clusterId: "c".repeat(32),
      instanceId: "1".repeat(32),
      bootstrap: { logId: LOG_ORIGIN, members, outgoingVoters: undefined },
      joinedAt: LOG_ORIGIN.index,
    };
  }

  get membership(): LocalMembership {
    return {
      configuration: this.status().configuration,
      subscribe: (listener) => {
        this.#shared.listeners.add(listener);
        return () => this.#shared.listeners.delete(listener);
      },
      change: (change, options) => this.#change(change, options ?? {}),
    };
  }

  async #change(
    change: MembershipChange,
    { version }: MembershipChangeOptions,
  ): Promise<MembershipConfiguration> {
    if (this.refusal !== undefined) throw this.refusal;
    const { configuration } = this.status();
    const { index, term } = configuration.logId;
    if (!this.leads) {
      const leader = this.leaderHint();
      throw new EngineError("NOT_LEADER", `node ${this.#id} is not the leader`, { leader });
    }
    if (version !== undefined && version !== index) {
      throw new EngineError("VERSION_CONFLICT", `the membership is at version ${index}`);
    }
    const logId = { term, index: (index + 1) as LogIndex };
    const next = changeConfiguration(configuration, change, logId);
    publishMembers(this.#shared, next.members);
    return next;
  }

  get leads(): boolean {
    return this.#shared.leaderId === this.#id;
  }

  status(): LocalNodeStatus {
    if (this.stopped) throw new EngineError("CLOSED", "the node has stopped");
    const index = this.#shared.revision as LogIndex;
    return {
      nodeId: this.#id,
      clusterId: "test",
      role: this.leads ? "leader" : "follower",
      term: 3 as Term,
      leaderId: this.#shared.leaderId,
      leaderReady: this.leads && this.ready,
      commitIndex: Math.max(index, 1) as LogIndex,
      lastApplied: index,
      lastLogIndex: index,
      configuration: {
        logId: { term: 1 as Term, index: this.#shared.configurationIndex as LogIndex },
        members: this.#shared.members,
        outgoingVoters: undefined,
      },
      configurationVersion: this.#shared.configurationIndex as LogIndex,
      revision: this.#shared.revision,
      logBytes: 0,
      keys: this.#shared.data.size,
      snapshotBytes: 0,
      leases: 0,
      watches: 0,
      uptimeMs: 0,
      peers: [],
    };
  }

  health(): Health {
    const { leaderId } = this.#shared;
    return judgeHealth({
      state: this.stopped ? "closed" : "running",
      role: this.leads ? "leader" : "follower",
      leaderId,
      awaitsVote: false,
      leaderReady: this.leads && this.ready,
      leaderSilentMs: 0,
      hasRoom: true,
      loopOwedMs: 0,
      diskWaitMs: this.diskWaitMs,
    });
  }

  leaderHint(): LeaderHint | undefined {
    const { leaderId, members } = this.#shared;
    if (leaderId === undefined) return undefined;
    return { leaderId, address: members.find(({ id }) => id === leaderId)?.address ?? "" };
  }

  async write(command: Uint8Array, options: DeadlineOptions = {}): Promise<WriteOutcome> {
    await this.#enter("write", options, true);
    const { operation } = decodeCommand(command);
    switch (operation.case) {
      case "insert":
        return this.#set(operation.value.key, operation.value.value);
      case "delete":
        return this.#set(operation.value.key, undefined);
      case "compareAndSwap": {
        const { key, expectedValue, newValue } = operation.value;
        const current = this.#shared.data.get(textOf(key));
        const matches =
          expectedValue === undefined
            ? current === undefined
            : current !== undefined && Buffer.compare(current, expectedValue) === 0;
        if (matches) return this.#set(key, newValue);
        return {
          succeeded: false,
          revision: this.#shared.revision,
          existed: current !== undefined,
        };
      }
      default:
        throw new EngineError("INVALID_REQUEST", "the command has no operation");
    }
  }

  async read(
    keys: readonly Uint8Array[],
    options: ReadRequestOptions = {},
  ): Promise<readonly (Uint8Array | undefined)[]> {
    await this.#enter("read", options, options.consistency !== "eventual");
    return keys.map((key) => this.#shared.data.get(textOf(key)));
  }

  async scan(
    prefix: Uint8Array,
    options: ReadRequestOptions = {},
  ): Promise<{ readonly entries: readonly KeyValue[]; readonly revision: number }> {
    await this.#enter("scan", options, options.consistency !== "eventual");
    const entries = [...this.#shared.data]
      .filter(([key]) => key.startsWith(textOf(prefix)))
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([key, value]) => ({ key: Buffer.from(key, "latin1"), value }));
    return { entries, revision: this.#shared.revision };
  }

  async query(
    query: Uint8Array | KvQuery,
    options: ReadRequestOptions = {},
  ): Promise<KvQueryResult> {
    await this.#enter("query", options, options.consistency !== "eventual");
    this.queries.push(query instanceof Uint8Array ? decodeKvQuery(query) : query);
    return this.queryResult;
  }

  watch(spec: WatchSpec, options?: WatchRequestOptions): LocalWatch {
    if (this.refusal !== undefined) throw this.refusal;
    if (this.hub === undefined) throw new EngineError("UNIMPLEMENTED", "MapNode has no watch hub");
    return this.hub.watch(spec, options);
  }

  async #enter(
    kind: "write" | "read" | "scan" | "query",
    options: ReadRequestOptions,
    leaderOnly: boolean,
  ): Promise<void> {
    this.seen.push({ kind, options });
    if (this.hangs) await aborted(options.signal);
    if (this.refusal !== undefined) throw this.refusal;
    if (!leaderOnly || this.leads) return;
    throw new EngineError("NOT_LEADER", `node ${this.#id} is not the leader`, {
      leader: this.leaderHint(),
    });
  }

  #set(key: Uint8Array, value: Uint8Array | undefined): WriteOutcome {
    const { data } = this.#shared;
    const name = textOf(key);
    const existed = data.has(name);
    if (value === undefined) data.delete(name);
    else data.set(name, value);
    if (existed || value !== undefined) this.#shared.revision += 1;
    return { succeeded: true, revision: this.#shared.revision, existed, ...this.outcome };
  }
}

/** The state shared by all fake nodes of a cluster. */
export interface SharedState {
  readonly data: Map<string, Uint8Array>;
  revision: number;
  leaderId: NodeId | undefined;
  members: readonly Member[];
  /** The index of the log entry that set `members`. */
  configurationIndex: number;
  readonly listeners: Set<MembershipListener>;
}

/** Sets the members as if by a new log entry, and notifies the listeners. */
export function publishMembers(shared: SharedState, members: readonly Member[]): void {
  shared.members = members;
  shared.configurationIndex += 1;
  const logId = { term: 1 as Term, index: shared.configurationIndex as LogIndex };
  for (const listener of shared.listeners) listener({ logId, members, outgoingVoters: undefined });
}

export function sharedState(addresses: readonly string[]): SharedState {
  return {
    data: new Map(),
    revision: 0,
    leaderId: nodeId(1),
    configurationIndex: 1,
    listeners: new Set(),
    members: addresses.map((address, at) => ({
      id: nodeId(at + 1),
      address,
      status: "active" as const,
    })),
  };
}

function decodeCommand(command: Uint8Array): client.WriteCommand {
  try {
    return fromBinary(client.WriteCommandSchema, command);
  } catch (cause) {
    throw new EngineError("INVALID_REQUEST", "the command cannot be decoded", { cause });
  }
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("latin1");
}

function aborted(signal: DeadlineOptions["signal"]): Promise<never> {
  return new Promise((_, reject) => {
    signal?.addEventListener("abort", () => reject(signal.reason));
  });
}

import * as etcd from "../../../src/wire/proto/etcd.ts";
import * as proto from "../../../src/wire/proto/index.ts";
import {
  create,
  type DescMethod,
  type MessageInitShape,
  toBinary,
} from "../../../src/wire/proto/index.ts";

/**
 * The access that a method requires while authentication is enabled.
 * - `keys`: a user with permission for the keys in the request.
 * - `member`: another cluster member; no token is sufficient.
 * - `public`: anyone, for the given reason.
 */
export type Right = "user" | "keys" | "root" | "member" | { readonly public: string };

export interface MethodRow {
  readonly method: DescMethod;
  /** `package.Service/Method`. */
  readonly name: string;
  readonly right: Right;
  /** A request that would read or change something if it were served. */
  readonly request: Uint8Array;
}

/** Values that the requests refer to. */
export interface Targets {
  readonly clusterId: string;
  /** The identity that the caller claims as a member. */
  readonly nodeId: number;
  readonly instanceId: string;
  /** An address that the test owns. */
  readonly address: string;
}

const utf8 = new TextEncoder();
/** A key that is attached to `LEASE` and is the leader key of the election `k`. */
export const KEY: Uint8Array = utf8.encode("k/hidden-key");
export const VALUE: Uint8Array = utf8.encode("hidden-value");
export const LEASE = 77n;
const key = KEY;
const prefix = utf8.encode("k");
const value = utf8.encode("overwritten");
const { client, cluster, kvService, admin, auth, session, health, kvCommand, peer } = proto;

function row<Method extends DescMethod>(
  method: Method,
  right: Right,
  request?: MessageInitShape<Method["input"]>,
): MethodRow {
  const name = `${method.parent.typeName}/${method.name}`;
  return { method, name, right, request: toBinary(method.input, create(method.input, request)) };
}

/** Every method that the proto files declare, except those for the socket in the data directory. */
export function declaredMethods(): readonly string[] {
  const exported = [...Object.values(proto), etcd].flatMap((file): unknown[] =>
    typeof file === "object" ? Object.values(file) : [],
  );
  return exported
    .filter((one): one is proto.DescService => (one as { kind?: unknown }).kind === "service")
    .filter((service) => service !== proto.local.ControlService)
    .flatMap(({ typeName, methods }) => methods.map(({ name }) => `${typeName}/${name}`));
}

export function methodTable(targets: Targets): readonly MethodRow[] {
  return [
    ...clientRows(),
    ...operatorRows(targets),
    ...memberRows(targets),
    ...etcdKeyRows(),
    ...etcdOperatorRows(targets),
  ];
}

const put = create(client.WriteCommandSchema, {
  operation: { case: "insert", value: { key, value } },
});
export const PUT_COMMAND: Uint8Array = toBinary(client.WriteCommandSchema, put);
const range = create(kvCommand.QuerySchema, { query: { case: "range", value: { key } } });

/** Each kind of operation on a session stream. `cancel` has no response, and affects only its own stream. */
export const SESSION_OPERATIONS: readonly NonNullable<
  MessageInitShape<typeof session.OperationSchema>["kind"]
>[] = [
  { case: "write", value: PUT_COMMAND },
  { case: "read", value: { keys: [key] } },
  { case: "scan", value: { prefix } },
  { case: "query", value: { query: toBinary(kvCommand.QuerySchema, range) } },
];

function clientRows(): readonly MethodRow[] {
  const raft = client.RaftClientService.method;
  const kv = kvService.KvService.method;
  return [
    row(raft.handleClientWrite, "keys", { command: put }),
    row(raft.handleClientRead, "keys", { keys: [key] }),
    row(raft.handleClientScan, "keys", { prefix }),
    row(raft.watch, "keys", { key: prefix, prefix: true }),
    row(raft.watchMembership, "user"),
    row(kv.query, "keys", { query: range }),
    row(kv.watch, "keys", {
      request: { case: "create", value: { id: 1n, key, startRevision: 1n } },
    }),
    ...SESSION_OPERATIONS.map((kind) =>
      row(session.SessionService.method.session, "keys", { operations: [{ id: 1n, kind }] }),
    ),
  ];
}

function operatorRows({ address }: Targets): readonly MethodRow[] {
  const management = cluster.ClusterManagementService.method;
  const operator = admin.AdminService.method;
  const users = auth.AuthService.method;
  const probes = { public: "load balancers have no user" };
  const discovery = { public: "clients must find a node before they can log in" };
  const deletion = { kind: kvCommand.AuthChange_Kind.DELETE_USER, user: utf8.encode("victim") };
  return [
    row(management.getClusterMetadata, discovery),
    row(management.discoverLeader, discovery),
    row(management.updateClusterConf, "root", {
      change: { change: { case: "addNode", value: { nodeId: 8, address, status: 2 } } },
    }),
    row(operator.status, { public: "exposes only counts, like the metrics" }),
    row(operator.transferLeadership, "root", { targetId: 1 }),
    row(operator.verify, "root"),
    row(operator.backUp, "root"),
    row(operator.space, "keys", { prefix }),
    row(operator.compactHistory, "root"),
    row(operator.releaseSpace, "root"),
    row(operator.listKeys, "keys", { prefix }),
    row(operator.saveSnapshot, "root"),
    row(operator.downloadSnapshot, "root"),
    row(users.authenticate, { public: "needed to log in" }, { user: "root", password: "guess" }),
    row(users.change, "root", { change: deletion }),
    row(users.describe, "user"),
    row(health.Health.method.check, probes),
    row(health.Health.method.watch, probes),
  ];
}

/** The requests of a caller that claims to be a member and the leader of a higher term. */
export function memberRows({
  clusterId,
  nodeId,
  instanceId,
  address,
}: Targets): readonly MethodRow[] {
  const term = 1_000n;
  const replication = proto.replication.RaftReplicationService.method;
  const snapshots = proto.storage.SnapshotService.method;
  const ours = peer.PeerService.method;
  const vote = { term, candidateId: nodeId, lastLogIndex: term, lastLogTerm: term - 1n };
  const append = { term, leaderId: nodeId };
  const question = { term, nodeId, nonce: 1n, sequence: 1n };
  const greeting = { public: "a node with an empty directory must learn whether it has to join" };
  return [
    row(proto.election.RaftElectionService.method.requestVote, "member", {
      ...vote,
      leadershipTransfer: true,
    }),
    row(replication.appendEntries, "member", append),
    row(replication.streamAppendEntries, "member", append),
    row(snapshots.installSnapshot, "member", {
      leaderTerm: term,
      leaderId: nodeId,
      totalChunks: 1,
    }),
    row(snapshots.streamSnapshot, "member", { status: 4 }),
    row(ours.preVote, "member", vote),
    row(ours.readIndex, "member", question),
    row(ours.streamReadIndex, "member", question),
    row(ours.timeoutNow, "member", append),
    row(cluster.ClusterManagementService.method.joinCluster, "member", {
      ...{ nodeId, address, instanceId },
      hasLostDirectory: true,
    }),
    row(peer.GreetingService.method.greet, greeting, {
      from: { clusterId, nodeId, instanceId, address, term },
    }),
  ];
}

function etcdKeyRows(): readonly MethodRow[] {
  const kv = etcd.KV.method;
  const lease = etcd.Lease.method;
  const election = etcd.Election.method;
  const leader = { name: prefix, key, rev: 2n, lease: LEASE };
  return [
    row(kv.range, "keys", { key }),
    row(kv.rangeStream, "keys", { key }),
    row(kv.put, "keys", { key, value, prevKv: true, lease: LEASE }),
    row(kv.txn, "keys", { success: [{ request: { case: "requestRange", value: { key } } }] }),
    row(etcd.Watch.method.watch, "keys", {
      requestUnion: { case: "createRequest", value: { key, startRevision: 1n } },
    }),
    row(lease.leaseGrant, "user", { TTL: 600n }),
    row(lease.leaseKeepAlive, "keys", { ID: LEASE }),
    row(lease.leaseTimeToLive, "keys", { ID: LEASE, keys: true }),
    row(lease.leaseLeases, "keys"),
    row(election.leader, "keys", { name: prefix }),
    row(election.observe, "keys", { name: prefix }),
    row(election.campaign, "keys", { name: utf8.encode("k-election"), lease: LEASE, value }),
    row(election.proclaim, "keys", { leader, value }),
    row(election.resign, "keys", { leader }),
    row(etcd.Lock.method.lock, "keys", { name: utf8.encode("k-lock"), lease: LEASE }),
    row(etcd.Lock.method.unlock, "keys", { key }),
    row(kv.deleteRange, "keys", { key, prevKv: true }),
    row(lease.leaseRevoke, "keys", { ID: LEASE }),
  ];
}

function etcdOperatorRows({ address }: Targets): readonly MethodRow[] {
  const members = etcd.Cluster.method;
  const maintenance = etcd.Maintenance.method;
  const users = etcd.Auth.method;
  const peerURLs = [`http://${address}`];
  return [
    row(etcd.KV.method.compact, "root", { revision: 2n }),
    row(members.memberList, "user"),
    row(members.memberAdd, "root", { peerURLs, isLearner: true }),
    row(members.memberUpdate, "root", { ID: 8n, peerURLs }),
    row(members.memberPromote, "root", { ID: 8n }),
    row(members.memberRemove, "root", { ID: 8n }),
    row(maintenance.status, "user"),
    row(maintenance.alarm, "user"),
    row(maintenance.alarm, "root", { action: etcd.AlarmRequest_AlarmAction.DEACTIVATE }),
    row(maintenance.defragment, "root"),
    row(maintenance.hash, "root"),
    row(maintenance.hashKV, "root"),
    row(maintenance.snapshot, "root"),
    row(maintenance.moveLeader, "root", { targetID: 1n }),
    row(users.authenticate, { public: "needed to log in" }, { name: "root", password: "guess" }),
    row(users.authStatus, "root"),
    row(users.userList, "root"),
    row(users.userGet, "root", { name: "root" }),
    row(users.userAdd, "root", { name: "intruder", password: "guess" }),
    row(users.userChangePassword, "root", { name: "victim", password: "guess" }),
    row(users.userGrantRole, "root", { user: "victim", role: "root" }),
    row(users.userRevokeRole, "root", { name: "victim", role: "spare" }),
    row(users.userDelete, "root", { name: "victim" }),
    row(users.roleList, "root"),
    row(users.roleGet, "root", { role: "spare" }),
    row(users.roleAdd, "root", { name: "intruders" }),
    row(users.roleGrantPermission, "root", { name: "spare", perm: { key } }),
    row(users.roleRevokePermission, "root", { role: "spare", key }),
    row(users.roleDelete, "root", { role: "spare" }),
    row(users.authEnable, "root"),
    row(users.authDisable, "root"),
  ];
}

import type { Clock, Timer } from "../../../base/ports/clock.ts";
import { CLUSTER_HEADER } from "../../../client/connections/known-cluster.ts";
import {
  admin,
  auth,
  client,
  cluster,
  create,
  election,
  health,
  kvService,
  peer,
  replication,
  session,
  storage,
  toBinary,
} from "../../../wire/proto/index.ts";
import type { LocalNode } from "../kv-node/local-node.ts";
import { decodeRequest } from "../streams/decode-request.ts";
import { afterRequest, sendBounded } from "../streams/one-request.ts";
import { type ServeStream, type ServeUnary, StatusError } from "../streams/served-call.ts";

type ServingStatus = health.HealthCheckResponse_ServingStatus;
const ServingStatus = health.HealthCheckResponse_ServingStatus;

/** Services that require a ready node. `""` stands for the node as a whole. */
const NEED_READY: ReadonlySet<string> = new Set([
  "",
  client.RaftClientService.typeName,
  session.SessionService.typeName,
  kvService.KvService.typeName,
]);
/** Services that work without a leader, as long as the node is live. */
const NEED_LIVE: ReadonlySet<string> = new Set([
  cluster.ClusterManagementService.typeName,
  health.Health.typeName,
  admin.AdminService.typeName,
  auth.AuthService.typeName,
  peer.GreetingService.typeName,
  peer.PeerService.typeName,
  election.RaftElectionService.typeName,
  replication.RaftReplicationService.typeName,
  storage.SnapshotService.typeName,
]);

/** Returns a service's current health, or fails with NOT_FOUND for an unknown service. */
export function healthCheck(node: LocalNode): ServeUnary {
  return (bytes, call) => {
    const { service } = decodeRequest(health.HealthCheckRequestSchema, bytes);
    // Send the cluster id, so that clients learn it from their first response.
    call.greet({ [CLUSTER_HEADER]: node.identity.clusterId });
    const status = servingStatus(node, service);
    if (status === ServingStatus.SERVICE_UNKNOWN) {
      throw new StatusError("NOT_FOUND", `no service "${service}" on this node`);
    }
    return { body: encode(status) };
  };
}

/** How often open health streams poll the node's status. */
const pollIntervalMs = 100;

/** Streams a service's current health and every later change. All streams share one timer. */
export function healthWatch(node: LocalNode, clock: Pick<Clock, "setTimer">): ServeStream {
  const open = new Set<() => void>();
  let timer: Timer | undefined;
  const schedulePoll = (): void => {
    timer = clock.setTimer(pollIntervalMs, () => {
      for (const sendIfChanged of [...open]) sendIfChanged();
      schedulePoll();
    });
  };
  return afterRequest((bytes, call) => {
    const { service } = decodeRequest(health.HealthCheckRequestSchema, bytes);
    const send = sendBounded(call);
    let sent: ServingStatus | undefined;
    const sendIfChanged = (): void => {
      const status = servingStatus(node, service);
      if (status === sent) return;
      sent = status;
      send(encode(status));
    };
    sendIfChanged();
    const poll = (): void => call.during(sendIfChanged);
    open.add(poll);
    if (timer === undefined) schedulePoll();
    return () => {
      open.delete(poll);
      if (open.size > 0) return;
      timer?.cancel();
      timer = undefined;
    };
  });
}

function servingStatus(node: LocalNode, service: string): ServingStatus {
  const needsReady = NEED_READY.has(service);
  if (!needsReady && !NEED_LIVE.has(service)) return ServingStatus.SERVICE_UNKNOWN;
  const { live, ready } = node.health();
  return (needsReady ? ready : live) ? ServingStatus.SERVING : ServingStatus.NOT_SERVING;
}

function encode(status: ServingStatus): Uint8Array {
  const response = create(health.HealthCheckResponseSchema, { status });
  return toBinary(health.HealthCheckResponseSchema, response);
}

import {
  callerFirst,
  checkCaller,
  type ServedService,
  type ServeHttp,
  type ServeStream,
  type ServeUnary,
} from "@d-engine/node";
import type { DescMethod, DescService } from "@d-engine/proto";
import { Auth, Cluster, Election, KV, Lease, Lock, Maintenance, Watch } from "@d-engine/proto/etcd";
import { serveAuthenticate } from "./auth/authenticate.js";
import { serveUserChanges } from "./auth/change-users.js";
import { serveUserViews } from "./auth/read-users.js";
import {
  serveMemberAdd,
  serveMemberPromote,
  serveMemberRemove,
  serveMemberUpdate,
} from "./cluster/change-members.js";
import { checkLearnerServes } from "./cluster/learners.js";
import { serveMemberList } from "./cluster/member-list.js";
import { serveCampaign, serveLeader, serveProclaim, serveResign } from "./election/election.js";
import { serveObserve } from "./election/observe.js";
import { toEtcdError, toEtcdTextError } from "./errors.js";
import { EtcdNode, type EtcdSetup } from "./etcd-node.js";
import { jsonGateway } from "./json/gateway.js";
import { serveCompact } from "./kv/compact.js";
import { serveDeleteRange } from "./kv/delete-range.js";
import { servePut } from "./kv/put.js";
import { serveRange } from "./kv/range.js";
import { serveRangeStream } from "./kv/range-stream.js";
import { serveTxn } from "./kv/txn.js";
import { atLeader } from "./leader/at-leader.js";
import { RequiredLeader } from "./leader/required-leader.js";
import { serveGrant } from "./lease/grant.js";
import { serveKeepAlive } from "./lease/keep-alive.js";
import { serveLeases, serveTimeToLive } from "./lease/read-leases.js";
import { serveRevoke } from "./lease/revoke.js";
import { serveLock, serveUnlock } from "./lock/lock.js";
import { serveDefragment, serveMoveLeader } from "./maintenance/admin-calls.js";
import { serveAlarm } from "./maintenance/alarms.js";
import { serveHash, serveHashKv } from "./maintenance/hash.js";
import { serveSnapshot } from "./maintenance/snapshot.js";
import { serveStatus } from "./maintenance/status.js";
import { CallMetrics } from "./metrics/call-metrics.js";
import { metricsPage } from "./metrics/metrics-page.js";
import { ownCalls } from "./own-calls.js";
import { healthPages } from "./pages/health.js";
import { jsonPage, type Page } from "./pages/page.js";
import { promised } from "./promised.js";
import { ETCD_VERSION, STORAGE_VERSION } from "./version.js";
import { serveWatch } from "./watch/watch-stream.js";

export interface EtcdApi {
  /** The gRPC services. Their errors have etcd's codes and texts. */
  readonly services: readonly ServedService[];
  /** The JSON gateway over HTTP/1.1, plus the health, version and metrics pages. */
  readonly http: ServeHttp;
  /** Those pages by path, for serving them on another port as well. */
  readonly pages: Readonly<Record<string, Page>>;
}

/** Creates the etcd v3 API for a node, to be served on its port. */
export function etcdApi(setup: EtcdSetup): EtcdApi {
  const version = {
    etcdserver: ETCD_VERSION,
    etcdcluster: STORAGE_VERSION,
    storage: STORAGE_VERSION,
  };
  const etcd = new EtcdNode(setup);
  const calls = new CallMetrics(setup.streams.watch.clock);
  const services = servicesOf(etcd).map((served) => calls.counted(served));
  const pages = {
    ...healthPages(setup.node),
    "/version": () => jsonPage(version),
    "/metrics": metricsPage(etcd, calls),
  };
  const http = jsonGateway({
    services,
    pages,
    corsOrigins: setup.corsOrigins ?? [],
    inTurns: (parts) => etcd.inTurns(parts),
    onBug: setup.streams.onBug,
    checkCaller: async (method, call) => {
      try {
        if (needsUser(method)) await checkCaller(setup.node, call);
      } catch (error) {
        throw errorsOf(method.parent)(error);
      }
    },
  });
  return { services, http, pages };
}

function servicesOf(etcd: EtcdNode): readonly ServedService[] {
  const { setup } = etcd;
  const { watch, countedStreams, countedWatches } = setup.streams;
  const services: readonly ServedService[] = [
    {
      service: KV,
      unary: {
        Range: serveRange(etcd),
        Put: atLeader(etcd, servePut(etcd)),
        DeleteRange: atLeader(etcd, serveDeleteRange(etcd)),
        Txn: serveTxn(etcd),
        Compact: atLeader(etcd, serveCompact(etcd), "hidden"),
      },
      streams: { RangeStream: countedStreams(serveRangeStream(etcd)) },
    },
    {
      service: Lease,
      unary: {
        LeaseGrant: atLeader(etcd, serveGrant(etcd), "hidden"),
        LeaseRevoke: atLeader(etcd, serveRevoke(etcd), "hidden"),
        LeaseTimeToLive: serveTimeToLive(etcd),
        LeaseLeases: serveLeases(etcd),
      },
      streams: { LeaseKeepAlive: countedStreams(serveKeepAlive(etcd)) },
    },
    { service: Watch, streams: { Watch: countedWatches(serveWatch(etcd, watch)) } },
    {
      service: Cluster,
      unary: {
        MemberAdd: atLeader(etcd, serveMemberAdd(etcd), "hidden"),
        MemberRemove: atLeader(etcd, serveMemberRemove(etcd), "hidden"),
        MemberUpdate: atLeader(etcd, serveMemberUpdate(etcd), "hidden"),
        MemberList: serveMemberList(etcd),
        MemberPromote: atLeader(etcd, serveMemberPromote(etcd), "hidden"),
      },
    },
    {
      service: Auth,
      unary: {
        Authenticate: serveAuthenticate(etcd),
        ...serveUserChanges(etcd),
        ...serveUserViews(etcd),
      },
    },
    {
      service: Maintenance,
      unary: {
        Alarm: serveAlarm(etcd),
        Status: serveStatus(etcd),
        Defragment: serveDefragment(etcd),
        MoveLeader: serveMoveLeader(etcd),
        Hash: serveHash(etcd),
        HashKV: serveHashKv(etcd),
      },
      streams: { Snapshot: countedStreams(serveSnapshot(etcd)) },
    },
  ];
  const leader = new RequiredLeader(etcd.node);
  return [...services, ...queues(etcd, services)].map((served) => guarded(etcd, leader, served));
}

/** The Lock and Election services, which are built on the other services. */
function queues(etcd: EtcdNode, services: readonly ServedService[]): readonly ServedService[] {
  const { countedStreams, countedWaits } = etcd.setup.streams;
  const setup = { etcd, ask: ownCalls(services) };
  const lock = { Lock: countedWaits(serveLock(setup)), Unlock: serveUnlock(setup) };
  const election = {
    Campaign: countedWaits(serveCampaign(setup)),
    Proclaim: serveProclaim(setup),
    Leader: serveLeader(setup),
    Resign: serveResign(setup),
  };
  return [
    { service: Lock, unary: lock },
    {
      service: Election,
      unary: election,
      streams: { Observe: countedStreams(serveObserve(setup)) },
    },
  ];
}

/**
 * Refuses the calls that a learner does not serve, or that require a missing leader. Makes unary
 * methods authenticate the caller first and fail with etcd's errors.
 */
function guarded(etcd: EtcdNode, leader: RequiredLeader, served: ServedService): ServedService {
  const { node } = etcd;
  const toldOf = errorsOf(served.service);
  const fail = (error: unknown): Promise<never> => Promise.reject(toldOf(error));
  const unary: Record<string, ServeUnary> = {};
  const streams: Record<string, ServeStream> = {};
  for (const method of served.service.methods) {
    const open = served.streams?.[method.name];
    if (open !== undefined) {
      const openWithLeader = leader.guard(open);
      streams[method.name] = (call) => {
        checkLearnerServes(etcd, method);
        return openWithLeader(call);
      };
    }
    const serve = served.unary?.[method.name];
    if (serve === undefined) continue;
    const checked = needsUser(method) ? callerFirst(node, serve) : serve;
    const admitted: ServeUnary = (request, call) => {
      checkLearnerServes(etcd, method, request);
      leader.check(call);
      return checked(request, call);
    };
    unary[method.name] = (request, call) => promised(admitted, request, call).catch(fail);
  }
  return { ...served, unary, streams };
}

function needsUser(method: DescMethod): boolean {
  return method !== Auth.method.authenticate;
}

function errorsOf(service: DescService): (error: unknown) => unknown {
  return service === Lock || service === Election ? toEtcdTextError : toEtcdError;
}

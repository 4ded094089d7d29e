import { callerFirst, checkCaller } from "../member/node/streams/caller-first.ts";
import type { ServeHttp } from "../member/node/streams/http-call.ts";
import type { ServedService, ServeStream, ServeUnary } from "../member/node/streams/served-call.ts";
import {
  Auth,
  Cluster,
  Election,
  KV,
  Lease,
  Lock,
  Maintenance,
  Watch,
} from "../wire/proto/etcd.ts";
import type { DescMethod, DescService } from "../wire/proto/index.ts";
import { serveAuthenticate } from "./auth/authenticate.ts";
import { serveUserChanges } from "./auth/change-users.ts";
import { serveUserViews } from "./auth/read-users.ts";
import {
  serveMemberAdd,
  serveMemberPromote,
  serveMemberRemove,
  serveMemberUpdate,
} from "./cluster/change-members.ts";
import { checkLearnerServes } from "./cluster/learners.ts";
import { serveMemberList } from "./cluster/member-list.ts";
import { serveCampaign, serveLeader, serveProclaim, serveResign } from "./election/election.ts";
import { serveObserve } from "./election/observe.ts";
import { toEtcdError, toEtcdTextError } from "./errors.ts";
import { EtcdNode, type EtcdSetup } from "./etcd-node.ts";
import { jsonGateway } from "./json/gateway.ts";
import { serveCompact } from "./kv/compact.ts";
import { serveDeleteRange } from "./kv/delete-range.ts";
import { servePut } from "./kv/put.ts";
import { serveRange } from "./kv/range.ts";
import { serveRangeStream } from "./kv/range-stream.ts";
import { serveTxn } from "./kv/txn.ts";
import { atLeader } from "./leader/at-leader.ts";
import { RequiredLeader } from "./leader/required-leader.ts";
import { serveGrant } from "./lease/grant.ts";
import { serveKeepAlive } from "./lease/keep-alive.ts";
import { serveLeases, serveTimeToLive } from "./lease/read-leases.ts";
import { serveRevoke } from "./lease/revoke.ts";
import { serveLock, serveUnlock } from "./lock/lock.ts";
import { serveDefragment, serveMoveLeader } from "./maintenance/admin-calls.ts";
import { serveAlarm } from "./maintenance/alarms.ts";
import { serveHash, serveHashKv } from "./maintenance/hash.ts";
import { serveSnapshot } from "./maintenance/snapshot.ts";
import { serveStatus } from "./maintenance/status.ts";
import { CallMetrics } from "./metrics/call-metrics.ts";
import { metricsPage } from "./metrics/metrics-page.ts";
import { ownCalls } from "./own-calls.ts";
import { healthPages } from "./pages/health.ts";
import { jsonPage, type Page } from "./pages/page.ts";
import { promised } from "./promised.ts";
import { ETCD_VERSION, STORAGE_VERSION } from "./version.ts";
import { serveWatch } from "./watch/watch-stream.ts";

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

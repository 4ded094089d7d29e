import type { Clock } from "../../../base/ports/clock.ts";
import type { SnapshotLabel } from "../../../raft/message.ts";
import { client, cluster, health, kvService, peer, session } from "../../../wire/proto/index.ts";
import type { AdminNode } from "../kv-node/admin-node.ts";
import type { LocalNode } from "../kv-node/local-node.ts";
import type { ClusterBootstrap } from "../members/cluster-bootstrap.ts";
import type { PeerProof } from "../members/peer-proof.ts";
import { callerFirst } from "../streams/caller-first.ts";
import type { StreamLimits } from "../streams/limits.ts";
import { OpenCalls } from "../streams/open-calls.ts";
import { serveOperations } from "../streams/operations/operation-stream.ts";
import { ofCluster } from "../streams/own-cluster.ts";
import type {
  BugListener,
  ServedService,
  ServeStream,
  ServeUnary,
} from "../streams/served-call.ts";
import { StreamTurns } from "../streams/stream-turns.ts";
import { UnreadAnswers } from "../streams/unread-answers.ts";
import { contractWatch } from "../streams/watch/contract-watch.ts";
import { WatchQuota } from "../streams/watch/watch-quota.ts";
import { kvWatch, type WatchSetup } from "../streams/watch/watch-stream.ts";
import type { OwnAddress } from "./cluster-view.ts";
import { discoverLeader } from "./discover-leader.ts";
import { getClusterMetadata } from "./get-cluster-metadata.ts";
import { greet } from "./greet.ts";
import { handleClientRead } from "./handle-client-read.ts";
import { handleClientScan } from "./handle-client-scan.ts";
import { handleClientWrite } from "./handle-client-write.ts";
import { healthCheck, healthWatch } from "./health.ts";
import { type InstanceRecords, joinCluster, NO_RECORDS } from "./join-cluster.ts";
import { query } from "./query.ts";
import { unimplemented } from "./unimplemented.ts";
import { updateClusterConf } from "./update-cluster-conf.ts";
import { watchMembership } from "./watch-membership.ts";

export interface MemberServicesSetup {
  /** Refuses the first request of a client by rejecting. A guest does not start without a response. */
  readonly checkArrival?: (() => Promise<void>) | undefined;
  readonly node: LocalNode;
  readonly clock: Clock;
  readonly limits: StreamLimits;
  readonly ownAddress: OwnAddress;
  readonly onBug: BugListener;
  /** Counts watches rejected by the per-connection limit. */
  readonly watchMetrics: { watchesRefused: number };
  /** Called for each stream or watch that is rejected because too many are open. @internal */
  readonly onTooMany?: (what: "stream" | "watch", refusal: Error, connection?: string) => void;
  /** Tracks unread response bytes. @defaultValue a tracker for these services only */
  readonly answers?: UnreadAnswers | undefined;
  /** Instance records, checked and updated when a node joins. @defaultValue `NO_RECORDS` */
  readonly instances?: InstanceRecords | undefined;
  /** If omitted, admin and join calls fail with UNIMPLEMENTED. */
  readonly admin?: AdminNode | undefined;
  /** The cluster secret, if any, that joining nodes must prove they know. */
  readonly secret?: PeerProof | undefined;
  /** Serves bootstrap handshakes. If omitted, they fail with UNIMPLEMENTED. */
  readonly founding?: ClusterBootstrap | undefined;
}

/** Lets other services on the same node count their streams against the same limits. */
export interface SharedStreams {
  readonly watch: WatchSetup;
  readonly onBug: BugListener;
  readonly countedWatches: (serve: ServeStream) => ServeStream;
  readonly countedStreams: (serve: ServeStream) => ServeStream;
  /** Counts long-running unary calls against the stream limit. */
  readonly countedWaits: (serve: ServeUnary) => ServeUnary;
}

/** The services that a member offers, in any role, to clients, load balancers and joining nodes. */
export class MemberServices {
  readonly services: readonly ServedService[];
  readonly shared: SharedStreams;
  readonly #open: readonly OpenCalls[];

  constructor(setup: MemberServicesSetup) {
    const { limits, onTooMany } = setup;
    const open = (max: number, what: string, setting: string): OpenCalls =>
      new OpenCalls({ max, what, setting, onRefused: (...why) => onTooMany?.("stream", ...why) });
    const streams = open(limits.streamsMax, "streams", "streamsMax");
    const operations = open(limits.sessionsMax, "sessions", "sessionsMax");
    const watches = open(limits.watchStreamsMax, "watch streams", "watchStreamsMax");
    this.#open = [streams, watches, operations];
    const { answers = new UnreadAnswers({ ...setup, bytesMax: limits.unreadBytesMax }) } = setup;
    const quota = new WatchQuota({
      ...limits,
      metrics: setup.watchMetrics,
      onRefused: (...why) => onTooMany?.("watch", ...why),
    });
    const watch = { ...setup, quota, answers, turns: new StreamTurns(setup.clock) };
    this.shared = {
      watch,
      onBug: setup.onBug,
      countedWatches: (serve) => watches.counted(serve),
      countedStreams: (serve) => streams.counted(serve),
      countedWaits: (serve) => streams.countedWaits(serve),
    };
    const services: readonly ServedService[] = [
      raftClientService(setup, {
        Watch: watches.counted(contractWatch(watch)),
        WatchMembership: streams.counted(watchMembership(setup.node)),
      }),
      clusterManagementService(setup),
      greetingService(setup),
      {
        service: session.SessionService,
        streams: { Session: operations.counted(serveOperations({ ...setup, answers })) },
      },
      {
        service: kvService.KvService,
        ownCodes: true,
        unary: { Query: callerFirst(setup.node, query(setup.node)) },
        streams: { Watch: watches.counted(kvWatch(watch)) },
      },
      {
        service: health.Health,
        unary: { Check: healthCheck(setup.node) },
        streams: { Watch: streams.counted(healthWatch(setup.node, setup.clock)) },
      },
    ];
    const { clusterId } = setup.node.identity;
    this.services = services.map((service) => ofCluster(clusterId, service));
  }

  /** Rejects new streams and ends open ones with UNAVAILABLE. Operations in flight may finish. */
  close(): void {
    for (const calls of this.#open) calls.close();
  }
}

function raftClientService(
  { node, limits }: MemberServicesSetup,
  streams: NonNullable<ServedService["streams"]>,
): ServedService {
  const unary = {
    HandleClientWrite: callerFirst(node, handleClientWrite(node)),
    HandleClientRead: callerFirst(node, handleClientRead(node, limits)),
    HandleClientScan: callerFirst(node, handleClientScan(node, limits)),
  };
  return { service: client.RaftClientService, unary, streams };
}

function greetingService({ node, founding, secret }: MemberServicesSetup): ServedService {
  const answer =
    founding === undefined ? unimplemented("Greet") : greet(founding, node.identity, secret);
  return { service: peer.GreetingService, ownCodes: true, unary: { Greet: answer } };
}

function clusterManagementService({
  node,
  ownAddress,
  instances = NO_RECORDS,
  admin,
  secret,
  checkArrival,
}: MemberServicesSetup): ServedService {
  const newest = (): SnapshotLabel | undefined => admin?.newestSnapshot;
  const change =
    admin === undefined ? unimplemented("UpdateClusterConf") : updateClusterConf(node, admin);
  const metadata = getClusterMetadata(node, ownAddress);
  const checked: ServeUnary | undefined =
    checkArrival && ((bytes, call) => checkArrival().then(() => metadata(bytes, call)));
  const unary = {
    GetClusterMetadata: checked ?? metadata,
    DiscoverLeader: discoverLeader(node, ownAddress),
    JoinCluster: joinCluster(node, instances, ownAddress, newest, secret),
    UpdateClusterConf: change,
  };
  return { service: cluster.ClusterManagementService, unary };
}

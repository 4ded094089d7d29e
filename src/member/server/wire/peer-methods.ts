import { election, peer, replication, storage } from "../../../wire/proto/index.ts";
import { pathOf } from "../../../wire/rpc/method-path.ts";

const append = replication.RaftReplicationService.method;
const snapshot = storage.SnapshotService.method;
const ours = peer.PeerService.method;

/** The gRPC paths of node-to-node calls. */
export const PEER_PATHS = {
  appendEntries: pathOf(append.appendEntries),
  streamAppendEntries: pathOf(append.streamAppendEntries),
  requestVote: pathOf(election.RaftElectionService.method.requestVote),
  preVote: pathOf(ours.preVote),
  timeoutNow: pathOf(ours.timeoutNow),
  readIndex: pathOf(ours.readIndex),
  streamReadIndex: pathOf(ours.streamReadIndex),
  installSnapshot: pathOf(snapshot.installSnapshot),
  streamSnapshot: pathOf(snapshot.streamSnapshot),
} as const;

const peerPaths: ReadonlySet<string> = new Set(Object.values(PEER_PATHS));

export function isPeerPath(path: string): boolean {
  return peerPaths.has(path);
}

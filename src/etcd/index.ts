/** The etcd v3 API on top of a d-engine node. */

export type { FileBytes } from "./bolt/bolt-reader.ts";
export { encodeProfile } from "./cluster/member-profile.ts";
export type { EtcdLimits, EtcdSetup } from "./etcd-node.ts";
export { openEtcdFile } from "./import/etcd-buckets.ts";
export type { EtcdClientSetup } from "./import/etcd-client.ts";
export { EtcdClient } from "./import/etcd-client.ts";
export { readEtcdVoters } from "./import/etcd-members.ts";
export type { EtcdState } from "./import/etcd-state.ts";
export { readEtcdState } from "./import/etcd-state.ts";
export type { Copy, FollowerSetup, Progress, Switched } from "./import/follower.ts";
export { Follower } from "./import/follower.ts";
export { RevisionFeed } from "./import/revision-feed.ts";
export { snapshotPieces } from "./import/snapshot-pieces.ts";
export { ROUTES } from "./json/routes.ts";
export type { EtcdApi } from "./services.ts";
export { etcdApi } from "./services.ts";
export { etcdSnapshotPieces } from "./snapshot/snapshot-pieces.ts";
export { ETCD_VERSION } from "./version.ts";

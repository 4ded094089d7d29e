/** The etcd v3 API on top of a d-engine node. */

export type { FileBytes } from "./bolt/bolt-reader.js";
export { encodeProfile } from "./cluster/member-profile.js";
export type { EtcdLimits, EtcdSetup } from "./etcd-node.js";
export { openEtcdFile } from "./import/etcd-buckets.js";
export type { EtcdClientSetup } from "./import/etcd-client.js";
export { EtcdClient } from "./import/etcd-client.js";
export { readEtcdVoters } from "./import/etcd-members.js";
export type { EtcdState } from "./import/etcd-state.js";
export { readEtcdState } from "./import/etcd-state.js";
export type { Copy, FollowerSetup, Progress, Switched } from "./import/follower.js";
export { Follower } from "./import/follower.js";
export { RevisionFeed } from "./import/revision-feed.js";
export { snapshotPieces } from "./import/snapshot-pieces.js";
export { ROUTES } from "./json/routes.js";
export type { EtcdApi } from "./services.js";
export { etcdApi } from "./services.js";
export { etcdSnapshotPieces } from "./snapshot/snapshot-pieces.js";
export { ETCD_VERSION } from "./version.js";

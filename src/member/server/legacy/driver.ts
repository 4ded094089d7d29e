/** The entry point `@d-engine/server/driver`, from before `@d-engine/node` was a package. */

export type { LogFields, Logger } from "@d-engine/core";
export { silentLogger } from "@d-engine/core";
export type {
  DeadlineOptions,
  DriverMetrics,
  DriverObserver,
  DriverOptions,
  DriverSetup,
  FeatureGate,
  LeaderListener,
  LocalMembership,
  LocalNode,
  LocalNodeStatus,
  LocalWatch,
  MembershipChangeOptions,
  MembershipListener,
  NodeState,
  QueryRequestOptions,
  ReadRequestOptions,
  StampSource,
  WatchBounds,
  WatchBounds as WatchOptions,
  WatchMessage,
  WatchMetrics,
  WatchRequestOptions,
  WatchSpec,
  WriteOutcome,
} from "@d-engine/node";
export {
  concernsWatch,
  DRIVER_DEFAULTS,
  Driver,
  KvNode,
  kvStamps,
  membershipSnapshotOf,
  membershipSource,
  NullTransport,
  prefixSpan,
  WATCH_DEFAULTS,
} from "@d-engine/node";

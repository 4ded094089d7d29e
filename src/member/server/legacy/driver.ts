/** The entry point `@d-engine/server/driver`, from before `@d-engine/node` was a package. */

export type { LogFields, Logger } from "../../../base/ports/logger.ts";
export { silentLogger } from "../../../base/ports/logger.ts";
export type { StampSource } from "../../node/driver/cluster-time.ts";
export { Driver } from "../../node/driver/driver.ts";
export type { DriverSetup } from "../../node/driver/driver-setup.ts";
export type { LeaderListener } from "../../node/driver/leadership/leader-tracker.ts";
export type { NodeState } from "../../node/driver/lifecycle.ts";
export type { MembershipListener } from "../../node/driver/membership/membership-feed.ts";
export type { DriverMetrics } from "../../node/driver/metrics/metrics.ts";
export { NullTransport } from "../../node/driver/null-transport.ts";
export type { DriverObserver } from "../../node/driver/observer.ts";
export type { DriverOptions } from "../../node/driver/options.ts";
export { DRIVER_DEFAULTS } from "../../node/driver/options.ts";
export type {
  DeadlineOptions,
  MembershipChangeOptions,
} from "../../node/driver/request-options.ts";
export type { FeatureGate } from "../../node/kv-node/feature-gate.ts";
export { KvNode } from "../../node/kv-node/kv-node.ts";
export { kvStamps } from "../../node/kv-node/kv-stamps.ts";
export type {
  LocalMembership,
  LocalNode,
  LocalNodeStatus,
  QueryRequestOptions,
  ReadRequestOptions,
  WatchRequestOptions,
  WriteOutcome,
} from "../../node/kv-node/local-node.ts";
export { membershipSnapshotOf, membershipSource } from "../../node/kv-node/membership-source.ts";
export type { LocalWatch, WatchMessage, WatchSpec } from "../../node/watch/local-watch.ts";
export type { WatchBounds, WatchBounds as WatchOptions } from "../../node/watch/watch-bounds.ts";
export { WATCH_DEFAULTS } from "../../node/watch/watch-bounds.ts";
export { concernsWatch } from "../../node/watch/watch-errors.ts";
export type { WatchMetrics } from "../../node/watch/watch-hub.ts";
export { prefixSpan } from "../../node/watch/watch-span.ts";

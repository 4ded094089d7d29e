/**
 * The logic of a cluster member, with the network, disk, clock and randomness behind interfaces.
 * The server and the simulator run the same code.
 */

export { Cancellation } from "@d-engine/core";
export { EmbeddedClient } from "./clients/embedded-client.js";
export { ForwardingClient } from "./clients/forwarding-client.js";
export { ForwardingNode } from "./clients/forwarding-node.js";
export { mayBeForwarded } from "./clients/leader-link.js";
export { applyEntry } from "./driver/apply-pipeline.js";
export type { StampSource } from "./driver/cluster-time.js";
export type { Health } from "./driver/condition/health.js";
export { Driver } from "./driver/driver.js";
export type { DriverSetup } from "./driver/driver-setup.js";
export { Fifo } from "./driver/fifo.js";
export type { LeaderListener } from "./driver/leadership/leader-tracker.js";
export type { NodeState } from "./driver/lifecycle.js";
export { AppliedConfiguration } from "./driver/membership/applied-configuration.js";
export type { MembershipListener } from "./driver/membership/membership-feed.js";
export { isOpaque, isSystemCommand, wrapOpaque } from "./driver/membership/system-command.js";
export type { LatencyReadings } from "./driver/metrics/latencies.js";
export { type HistogramReading, LatencyHistogram } from "./driver/metrics/latency-histogram.js";
export type { DriverMetrics } from "./driver/metrics/metrics.js";
export { NullTransport } from "./driver/null-transport.js";
export type { DriverObserver } from "./driver/observer.js";
export type { DriverOptions } from "./driver/options.js";
export { DRIVER_DEFAULTS } from "./driver/options.js";
export { LeaseFeed } from "./driver/reads/lease-feed.js";
export { ReadYielder } from "./driver/reads/read-yielder.js";
export { StoredDamage } from "./driver/recovery/stored-damage.js";
export type { TrialStart } from "./driver/recovery/trial-start.js";
export { trialStart } from "./driver/recovery/trial-start.js";
export type { DeadlineOptions, MembershipChangeOptions } from "./driver/request-options.js";
export { loadNewestSnapshot } from "./driver/snapshots/load-newest-snapshot.js";
export { TurnBudget } from "./driver/turn-budget.js";
export { commandBytesWithin, REQUEST_OVERHEAD_BYTES } from "./driver/writes/command-size.js";
export type { MemberSlotSetup, PendingInstance } from "./joining/claim-member-slot.js";
export { claimMemberSlot } from "./joining/claim-member-slot.js";
export type { FindMemberOptions } from "./joining/find-added-member.js";
export { findAddedMember } from "./joining/find-added-member.js";
export type { Connect } from "./joining/join-caller.js";
export type { JoinAs, Joined, JoinOptions } from "./joining/join-cluster.js";
export { joinCluster } from "./joining/join-cluster.js";
export type { AdminNode } from "./kv-node/admin-node.js";
export { saveFreshSnapshot } from "./kv-node/admin-node.js";
export { queryAnswerBytes } from "./kv-node/answer-bytes.js";
export { BackpressureQueue, QUEUE_LIMITS } from "./kv-node/backpressure-queue.js";
export type { Caller } from "./kv-node/caller.js";
export {
  ANONYMOUS,
  accessOf,
  identityOf,
  LOCAL_IDENTITY,
  PROGRAM,
  streamCaller,
  throwDenial,
} from "./kv-node/caller.js";
export type { FeatureGate } from "./kv-node/feature-gate.js";
export { FEATURE_LEVEL } from "./kv-node/feature-gate.js";
export { KvNode } from "./kv-node/kv-node.js";
export { kvStamps } from "./kv-node/kv-stamps.js";
export type {
  LocalMembership,
  LocalNode,
  LocalNodeStatus,
  QueryRequestOptions,
  ReadRequestOptions,
  WatchRequestOptions,
  WriteOutcome,
} from "./kv-node/local-node.js";
export { membershipSnapshotOf, membershipSource } from "./kv-node/membership-source.js";
export type { AuthOptions } from "./kv-node/node-auth.js";
export { ProcessRef } from "./kv-node/process-ref.js";
export * from "./legacy.js";
export { addNextMember } from "./members/add-next-member.js";
export type { AnnouncedLimits } from "./members/announced-limits.js";
export { ClusterBootstrap } from "./members/cluster-bootstrap.js";
export { FeatureLevels } from "./members/feature-levels.js";
export { greeter } from "./members/greeter.js";
export type { InstanceDirectory, PeerIdentity } from "./members/handshake.js";
export { identityHeaders, NO_INSTANCES, readIdentity, refusePeer } from "./members/handshake.js";
export { InstanceRegistrar } from "./members/instance-registrar.js";
export type { MemberGuard } from "./members/member-guard.js";
export type { MemberLimits } from "./members/member-limits.js";
export { isSameAddress, PROFILE_CHARS_MAX } from "./members/member-place.js";
export type { GivenAddress } from "./members/member-search.js";
export { type Monitoring, PeerTraffic } from "./members/monitoring.js";
export type { Admission, PeerAdmissionOptions, Refused } from "./members/peer-admission.js";
export { PeerAdmission } from "./members/peer-admission.js";
export { PeerLinks } from "./members/peer-links.js";
export type { PeerProof, Proven } from "./members/peer-proof.js";
export { PeerWarnings } from "./members/peer-warnings.js";
export { QuotaSync } from "./members/quota-sync.js";
export { RejoinRequired, TRUST_ADVICE } from "./members/rejoin-required.js";
export { snapshotMetadata } from "./members/snapshot-metadata.js";
export type { Member, MemberSetup, PeerWay, PeerWayParts } from "./members/start-member.js";
export { startMember } from "./members/start-member.js";
export { readSystemRecord } from "./members/system-records.js";
export { SystemStateMachine } from "./members/system-state-machine.js";
export type { OwnAddress } from "./services/cluster-view.js";
export { addressOf, usableLeader } from "./services/cluster-view.js";
export type { InstanceRecords } from "./services/join-cluster.js";
export type { SharedStreams } from "./services/member-services.js";
export { MemberServices } from "./services/member-services.js";
export { unimplemented } from "./services/unimplemented.js";
export type { ServedEnd } from "./streams/call-end.js";
export { endOf, leaderTrailers } from "./streams/call-end.js";
export type { CallPassing } from "./streams/call-passing.js";
export { PASSED_HEADER } from "./streams/call-passing.js";
export { callerFirst, checkCaller, UNCHECKED_BYTES_MAX } from "./streams/caller-first.js";
export { CarriedCall } from "./streams/carried-call.js";
export {
  checkRequest,
  DECODE_OPTIONS,
  decodeLastingRequest,
  decodeRequest,
} from "./streams/decode-request.js";
export type { HttpCall, HttpInput, ServeHttp } from "./streams/http-call.js";
export type { StreamLimits } from "./streams/limits.js";
export { STREAM_DEFAULTS } from "./streams/limits.js";
export { afterRequest } from "./streams/one-request.js";
export { ofCluster } from "./streams/own-cluster.js";
export { REQUEST_DEPTH_MAX, REQUEST_STRING_BYTES_MAX } from "./streams/scan-request.js";
export { sendPieces } from "./streams/send-pieces.js";
export type {
  Answer,
  BugListener,
  ServedCall,
  ServedRequest,
  ServedService,
  ServedStream,
  ServeStream,
  ServeUnary,
  UnaryRequest,
} from "./streams/served-call.js";
export {
  type AnswerRest,
  isAnswer,
  STREAMED_ANSWER_BYTES,
  StatusError,
  wholeBody,
} from "./streams/served-call.js";
export { UnreadAnswers } from "./streams/unread-answers.js";
export type { UserAccounts, UsersChange } from "./streams/user-accounts.js";
export type { Outgoing } from "./streams/watch/watch-pump.js";
export { PumpedWatch, WatchPump } from "./streams/watch/watch-pump.js";
export type { WatchSetup } from "./streams/watch/watch-stream.js";
export type { LocalWatch, WatchMessage, WatchSpec } from "./watch/local-watch.js";
export type { WatchBounds } from "./watch/watch-bounds.js";
export { WATCH_DEFAULTS } from "./watch/watch-bounds.js";
export { concernsWatch } from "./watch/watch-errors.js";
export type { WatchMetrics } from "./watch/watch-hub.js";
export { prefixSpan } from "./watch/watch-span.js";

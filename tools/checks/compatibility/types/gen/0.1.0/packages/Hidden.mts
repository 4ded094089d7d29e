// Types that users meet but cannot import
// Frozen from a release by tools/compatibility/types/freeze; never edited.
// biome-ignore-all lint: generated
// biome-ignore-all format: generated
// biome-ignore-all assist: generated
import * as Client from "@d-engine/client";
import * as Codec from "@d-engine/codec";
import * as Core from "@d-engine/core";
import * as Kv from "@d-engine/kv";
import * as Server from "@d-engine/server";
import * as ServerDriver from "@d-engine/server/driver";
import * as Simulator from "@d-engine/simulator";
import * as Storage from "@d-engine/storage";
import type * as Hidden from "./Hidden.mjs";

/**
 * A member as users write it. A method becomes a function: of functions the compiler wants that they
 * take all that they may be called with, of methods it does not.
 */
export type Made<Type, Key extends keyof Type> = {
  [Name in Key]: Type[Name] extends (...given: infer Given) => infer Result
    ? (...given: Given) => Result
    : Type[Name];
};

/** The names of all members that a value must have. */
export type Needed<Type> = {
  [Name in keyof Type]-?: object extends Pick<Type, Name> ? never : Name;
}[keyof Type];

export interface AppliedOnce {
  readonly rule: "C2";
  readonly applied: (_mirror: unknown, { index, attempt }: { index: number; attempt: string | undefined; }) => string | undefined;
  readonly indexOf: (attempt: string) => number | undefined;
}
export interface ArgumentBytes {
  readonly of: (value: Client.Bytes, name: string) => Uint8Array;
}
export interface Attempts {
  readonly metrics: () => Hidden.AuthMetrics;
  readonly attempt: (name: string, check: () => Promise<boolean>) => Promise<boolean>;
  readonly inTurn: <T>(work: () => Promise<T>) => Promise<T>;
}
export interface AuthMetrics {
  readonly authSucceeded: number;
  readonly authFailed: number;
  readonly authLimited: number;
}
export interface AuthOptionsGiven {
  readonly caller?: Server.Caller | undefined;
  readonly signal?: Hidden.CancelSignalGiven | undefined;
  readonly timeoutMs?: number | undefined;
}
export interface AuthPermission {
  readonly right: Codec.AuthRight;
  readonly from: string;
  readonly to: string;
}
export interface AuthPermission2 {
  readonly key: Uint8Array;
  readonly end: Uint8Array | undefined;
  readonly right: Codec.AuthRight;
}
export interface AuthToken {
  readonly id: string;
  readonly hash: Uint8Array;
}
export interface AuthTokenGiven {
  readonly id: string;
  readonly hash: Uint8Array;
}
export interface BatchPlaceGiven {
  readonly offset: number;
  readonly bytes: number;
}
export interface BatchRunGiven {
  readonly first: Core.LogIndex;
  readonly count: number;
  readonly term: Core.Term;
  readonly previousTerm: Core.Term;
  readonly offset: number;
}
export interface BrokenNode {
  readonly id: number;
  readonly how: "deaf" | "mute" | "crashed" | "isolated";
}
export interface BrokenNodeGiven {
  readonly id: number;
  readonly how: "deaf" | "mute" | "crashed" | "isolated";
}
export interface CancelSignalGiven {
  readonly aborted: boolean;
  readonly reason: unknown;
  readonly throwIfAborted: () => void;
  readonly addEventListener: (type: "abort", listener: () => void) => void;
  readonly removeEventListener: (type: "abort", listener: () => void) => void;
}
export interface ClientSessionSetupGiven {
  readonly client: Client.AbstractKvClient;
  readonly clock: Core.Clock;
  readonly id: number;
  readonly ttlMs: number;
  readonly onEnd: (session: Client.ClientSession) => void;
}
export interface ClockState {
  readonly rate: number;
  readonly wallOffsetMs: number;
}
export interface ClusterTime {
  readonly clock: Core.Clock;
  readonly follows: boolean;
  readonly nowMs: () => number;
  readonly newestStampMs: number;
  readonly restored: (behind?: readonly Core.Entry[]) => void;
  readonly received: (entries: readonly Core.Entry[], own: boolean) => void;
}
export interface ConnectionGate {
  readonly admit: (socket: import("net").Socket) => boolean;
  readonly metrics: () => Hidden.GateMetrics;
}
export interface Counters {
  readonly steps: number;
  readonly proposals: number;
  readonly rateLimited: number;
  readonly diskFull: number;
  readonly proposalsRefused: number;
  readonly expiries: number;
  readonly timeEntries: number;
  readonly compactions: number;
  readonly upkeepRefused: number;
  readonly upkeepUnknown: number;
  readonly entriesAppended: number;
  readonly batchesWritten: number;
  readonly entriesApplied: number;
  readonly readsEventual: number;
  readonly readsLease: number;
  readonly readsLinearizable: number;
  readonly leaseFallbacks: number;
  readonly messagesSent: number;
  readonly messagesReceived: number;
  readonly roleChanges: number;
  readonly leaderChanges: number;
  readonly slowWrites: number;
  readonly clockJumps: number;
  readonly logReadFailures: number;
  readonly snapshotsMade: number;
  readonly snapshotBytesMade: number;
  readonly snapshotsFailed: number;
  readonly logPurges: number;
  readonly logPurgeFailures: number;
  readonly logTailsDropped: number;
  readonly transferHoldsDropped: number;
  readonly logFull: number;
  readonly snapshotsSent: number;
  readonly snapshotSendFailures: number;
  readonly snapshotChunksSent: number;
  readonly snapshotBytesSent: number;
  readonly snapshotQuestions: number;
  readonly snapshotsInstalled: number;
  readonly snapshotChunksReceived: number;
  readonly snapshotChunksDamaged: number;
  readonly snapshotReceiptsDamaged: number;
  readonly snapshotReceiptFailures: number;
  readonly snapshotMessagesMalformed: number;
}
export interface CountersGiven {
  readonly steps: number;
  readonly proposals: number;
  readonly rateLimited: number;
  readonly diskFull: number;
  readonly proposalsRefused: number;
  readonly expiries: number;
  readonly timeEntries: number;
  readonly compactions: number;
  readonly upkeepRefused: number;
  readonly upkeepUnknown: number;
  readonly entriesAppended: number;
  readonly batchesWritten: number;
  readonly entriesApplied: number;
  readonly readsEventual: number;
  readonly readsLease: number;
  readonly readsLinearizable: number;
  readonly leaseFallbacks: number;
  readonly messagesSent: number;
  readonly messagesReceived: number;
  readonly roleChanges: number;
  readonly leaderChanges: number;
  readonly slowWrites: number;
  readonly clockJumps: number;
  readonly logReadFailures: number;
  readonly snapshotsMade: number;
  readonly snapshotBytesMade: number;
  readonly snapshotsFailed: number;
  readonly logPurges: number;
  readonly logPurgeFailures: number;
  readonly logTailsDropped: number;
  readonly transferHoldsDropped: number;
  readonly logFull: number;
  readonly snapshotsSent: number;
  readonly snapshotSendFailures: number;
  readonly snapshotChunksSent: number;
  readonly snapshotBytesSent: number;
  readonly snapshotQuestions: number;
  readonly snapshotsInstalled: number;
  readonly snapshotChunksReceived: number;
  readonly snapshotChunksDamaged: number;
  readonly snapshotReceiptsDamaged: number;
  readonly snapshotReceiptFailures: number;
  readonly snapshotMessagesMalformed: number;
}
export interface Coverage {
  readonly counts: Map<string, number>;
  readonly add: (name: Hidden.CoverageNameGiven, count?: number) => void;
  readonly merge: (other: ReadonlyMap<string, number>) => void;
  readonly missing: readonly string[];
  readonly logged: (message: string) => void;
  readonly sent: (message: Core.Message) => void;
  readonly stepped: (status: Core.RaftStatus, before: Core.RaftStatus | undefined) => void;
  readonly metrics: (metrics: Server.DriverMetrics) => void;
}
export interface DamagedSnapshot {
  readonly lastIncluded: Core.LogId;
  readonly damage: Storage.FileDamage;
  readonly names: readonly string[];
}
export interface Diagnostics {
  readonly follow: (driver: Pick<Server.Driver<unknown>, "closed" | "leader" | "subscribeMembership">) => void;
  readonly roleChanged: (change: Core.RoleChange) => void;
  readonly snapshotMade: ({ lastIncluded, bytes }: Hidden.SnapshotFactsGiven, tookMs: number) => void;
  readonly snapshotInstalled: ({ lastIncluded, bytes }: Hidden.SnapshotFactsGiven) => void;
  readonly slowWrite: (tookMs: number) => void;
  readonly diskRoom: (available: boolean) => void;
  readonly connectionRefused: (refused: Hidden.RefusedConnectionGiven) => void;
}
export interface DirectoryGiven {
  readonly disk: any;
  readonly mirror: any;
}
export interface DiskSpace {
  readonly read: () => Hidden.DiskSpaceReading | undefined;
  readonly look: () => Promise<void>;
}
export interface DiskSpaceReading {
  readonly freeBytes: number;
  readonly sizeBytes: number;
}
export interface EqualStores {
  readonly rule: "T3";
  readonly twin: Hidden.TwinStore;
  readonly journal: Hidden.JournalEntry[];
  readonly applied: (_mirror: any, { index, attempt, stored }: Simulator.AppliedEntry) => string | undefined;
}
export interface FeatureLevels {
  readonly refusal: (level: number) => Core.EngineError | undefined;
}
export interface ForwardingClientSetupGiven {
  readonly node: Server.KvNode;
  readonly local: Server.EmbeddedClient;
  readonly clock: Core.Clock;
  readonly timeoutMs: number;
  readonly connectPeers: () => Client.EncodingClient;
}
export interface GateMetrics {
  readonly open: number;
  readonly refused: number;
  readonly refusedOfAddress: number;
}
export interface Health {
  readonly live: boolean;
  readonly ready: boolean;
  readonly primary: boolean;
  readonly replica: boolean;
  readonly reasons: readonly string[];
}
export interface HealthFacts {
  readonly state: Server.NodeState;
  readonly role: Core.RoleKind;
  readonly leaderId: number | undefined;
  readonly leaderReady: boolean;
  readonly leaderSilentMs: number;
  readonly diskWaitMs: number;
  readonly hasRoom: boolean;
  readonly loopOwedMs: number;
}
export interface HeldSegment {
  readonly ordinal: number;
  readonly path: string;
  readonly file: Storage.FileHandle;
  readonly bytes: number;
}
export interface HeldSegmentGiven {
  readonly ordinal: number;
  readonly path: string;
  readonly file: Storage.FileHandle;
  readonly bytes: number;
}
export interface HistogramReading {
  readonly buckets: readonly (readonly [number, number])[];
  readonly count: number;
  readonly sumMs: number;
}
export interface HistoryEvents {
  readonly visit: (from: number, to: number, visit: Kv.EventVisitor) => void;
  readonly oldestRevision: number;
  readonly oldestEventRevision: number;
}
export interface HistoryEventsGiven {
  readonly visit: (from: number, to: number, visit: Kv.EventVisitor) => void;
  readonly oldestRevision: number;
  readonly oldestEventRevision: number;
}
export interface InFlightWrite {
  readonly position: number;
  readonly before: Uint8Array;
}
export interface InFlightWriteGiven {
  readonly position: number;
  readonly before: Uint8Array;
}
export interface InboundSourceGiven<Input = never> {
  readonly send: (input: Input) => void;
  readonly pause: () => void;
  readonly resume: () => void;
  readonly cancel: () => void;
}
export interface InboundStreamOptionsGiven {
  readonly address: string;
  readonly clock: Core.Clock;
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
}
export interface InstanceRecordsGiven {
  readonly instanceOf: (id: Core.NodeId) => string | undefined;
  readonly removalOf: (id: Core.NodeId, instanceId: string) => Core.LogIndex | undefined;
  readonly record: (id: Core.NodeId, instanceId: string) => Promise<void>;
}
export interface InstanceRegistrar {
  readonly contact: (peer: Hidden.PeerIdentityGiven) => void;
  readonly instanceOf: (id: Core.NodeId) => string | undefined;
  readonly removalOf: (id: Core.NodeId, instanceId: string) => Core.LogIndex | undefined;
  readonly record: (nodeId: Core.NodeId, instanceId: string) => Promise<void>;
  readonly close: () => void;
}
export interface JoinSettings {
  readonly endpoints: readonly string[];
  readonly joinAs: Hidden.JoinAs;
  readonly timeoutMs: number;
}
export interface JournalEntry {
  readonly index: number;
  readonly atMs: number;
  readonly attempt: string | undefined;
  readonly bytes: Uint8Array;
  readonly outcome: Hidden.TwinOutcome;
  readonly events: readonly Hidden.TwinEvent[];
}
export interface Latencies {
  readonly write: Hidden.LatencyHistogram;
  readonly read: Hidden.LatencyHistogram;
  readonly readings: () => Hidden.LatencyReadings;
  readonly diskWaitMs: (nowMs: number) => number;
  readonly written: (batch: number, nowMs: number) => void;
  readonly persisted: (batch: number, nowMs: number) => number;
  readonly proposed: (last: number, count: number, nowMs: number) => void;
  readonly committed: (last: number, count: number, nowMs: number) => void;
  readonly applied: (upTo: number, nowMs: number) => void;
  readonly deposed: () => void;
}
export interface LatencyHistogram {
  readonly observe: (durationMs: number, count?: number) => void;
  readonly reading: () => Hidden.HistogramReading;
}
export interface LatencyReadings {
  readonly write: Hidden.HistogramReading;
  readonly read: Hidden.HistogramReading;
  readonly sync: Hidden.HistogramReading;
  readonly commit: Hidden.HistogramReading;
  readonly apply: Hidden.HistogramReading;
}
export interface LeaderSilence {
  readonly leaderMs: number;
  readonly received: ({ kind }: Core.Message) => void;
  readonly review: () => void;
}
export interface LeaderTracker {
  readonly current: Client.LeaderInfo | undefined;
  readonly ended: boolean;
  readonly subscribe: (listener: ServerDriver.LeaderListener) => () => void;
  readonly update: (leader: Client.LeaderInfo | undefined) => void;
  readonly end: () => void;
}
export interface Lease {
  readonly id: number;
  readonly ttlMs: number;
  readonly deadlineMs: number;
  readonly session: boolean;
  readonly own: boolean;
}
export interface LeaseClock {
  readonly nowMs: number;
  readonly ownLeases: number;
}
export interface LeaseClockGiven {
  readonly nowMs: number;
  readonly ownLeases: number;
}
export interface LeaseFeed {
  readonly subscribe: (listener: Hidden.LeaseListenerGiven) => () => void;
  readonly stepped: (node: { readonly leaseUntilMs: number; }) => void;
  readonly ended: () => void;
}
export interface LeaseGiven {
  readonly id: number;
  readonly ttlMs: number;
  readonly deadlineMs: number;
  readonly session: boolean;
  readonly own: boolean;
}
export interface LeaseMemory {
  readonly words: BigInt64Array<ArrayBufferLike>;
}
export interface LeaseMemoryGiven {
  readonly words: BigInt64Array<ArrayBufferLike>;
}
export interface LeaseSetupGiven {
  readonly port: Client.KvPort;
  readonly clock: Core.Clock;
  readonly id: number;
  readonly ttlMs: number;
  readonly sentMs: number;
  readonly keepAlive: boolean;
  readonly onEnd: (lease: Client.Lease) => void;
}
export interface LeaseView {
  readonly clock: Hidden.LeaseClock;
  readonly leases: () => Iterable<Hidden.Lease>;
}
export interface LeaseViewGiven {
  readonly clock: Hidden.LeaseClockGiven;
  readonly leases: () => Iterable<Hidden.LeaseGiven>;
}
export interface LocalReads {
  readonly defaultConsistency: Client.Consistency;
  readonly allowClientOverride: boolean;
  readonly lease: Hidden.LeaseMemory;
}
export interface LocalReadsGiven {
  readonly defaultConsistency: Client.Consistency;
  readonly allowClientOverride: boolean;
  readonly lease: Hidden.LeaseMemoryGiven;
}
export interface LogMap {
  readonly segments: Hidden.Segment[];
  readonly terms: Hidden.TermRuns;
  readonly base: Core.LogId;
  readonly last: Core.LogId;
  readonly current: Hidden.Segment;
  readonly apply: (change: Hidden.LogChangeGiven, batch: Hidden.BatchPlaceGiven) => void;
  readonly slices: (from: Core.LogIndex, to: Core.LogIndex, bytesMax: number) => readonly Hidden.RunSlice[];
  readonly purgePoint: (upTo: Core.LogIndex, tailBytes: number) => Core.LogId | undefined;
  readonly purge: (upTo: Core.LogIndex) => readonly Hidden.Segment[];
}
export interface LogPart {
  readonly map: Hidden.LogMap;
  readonly upTo: Core.LogIndex;
}
export interface LogPartGiven {
  readonly map: any;
  readonly upTo: Core.LogIndex;
}
export interface LogReplay {
  readonly map: Hidden.LogMap | undefined;
  readonly hardState: Core.HardState | undefined;
  readonly knowsHardState: boolean;
  readonly isPlaced: boolean;
  readonly commitIndex: Core.LogIndex;
  readonly newest: Hidden.NewestBatch | undefined;
  readonly nextSequence: number | undefined;
  readonly replay: (file: Hidden.HeldSegmentGiven, reader: any, onOffset: (offset: number) => void) => Promise<Hidden.SegmentEnd>;
  readonly resume: (segment: Hidden.SegmentGiven, reader: any, onOffset: (offset: number) => void) => Promise<Hidden.SegmentEnd>;
}
export interface LogSurvey {
  readonly stretches: readonly Hidden.LogReplay[];
  readonly damages: readonly Storage.FileDamage[];
  readonly isEndLost: boolean;
  readonly isTorn: boolean;
  readonly commitIndex: Core.LogIndex;
  readonly files: readonly Hidden.HeldSegment[];
}
export interface MachineWatch {
  readonly applied: (entry: Simulator.AppliedEntry) => void;
  readonly frozen: () => void;
  readonly restored: (lastApplied: Core.LogIndex) => void;
}
export interface MachineWatchGiven {
  readonly applied: (entry: Simulator.AppliedEntry) => void;
  readonly frozen: () => void;
  readonly restored: (lastApplied: Core.LogIndex) => void;
}
export interface MemberFault {
  readonly kind: "members";
  readonly action: Hidden.MemberAction;
  readonly target: number;
  readonly choice: number;
  readonly status: "readOnly" | "promotable";
  readonly version: "none" | "current" | "old";
  readonly isImpatient: boolean;
  readonly atElection: boolean;
  readonly pulls: boolean;
}
export interface MemberFaultGiven {
  readonly kind: "members";
  readonly action: Hidden.MemberActionGiven;
  readonly target: number;
  readonly choice: number;
  readonly status: "readOnly" | "promotable";
  readonly version: "none" | "current" | "old";
  readonly isImpatient: boolean;
  readonly atElection: boolean;
  readonly pulls: boolean;
}
export interface MirrorEntry {
  readonly term: Core.Term;
  readonly hash: number;
}
export interface MirrorEntryGiven {
  readonly term: Core.Term;
  readonly hash: number;
}
export interface MirrorLog {
  readonly entries: Hidden.MirrorEntry[];
  readonly hardState: Core.HardState | undefined;
  readonly base: Core.LogId;
  readonly lastIndex: Core.LogIndex;
  readonly at: (index: number) => Hidden.MirrorEntry | undefined;
  readonly termAt: (index: number) => Core.Term | undefined;
  readonly covers: (index: number) => boolean;
  readonly holds: (index: number, term: number) => boolean;
  readonly take: ({ hardState, reset, entries }: Pick<Core.LogWrite, "entries" | "hardState" | "reset">) => void;
  readonly restart: (label: Core.LogId) => void;
  readonly lay: (label: Core.LogId | undefined) => void;
  readonly copyFrom: (other: Hidden.MirrorLogGiven) => void;
}
export interface MirrorLogGiven {
  readonly entries: Hidden.MirrorEntryGiven[];
  readonly hardState: Core.HardState | undefined;
  readonly base: Core.LogId;
  readonly lastIndex: Core.LogIndex;
  readonly at: (index: number) => Hidden.MirrorEntryGiven | undefined;
  readonly termAt: (index: number) => Core.Term | undefined;
  readonly covers: (index: number) => boolean;
  readonly holds: (index: number, term: number) => boolean;
  readonly take: ({ hardState, reset, entries }: Pick<Core.LogWrite, "entries" | "hardState" | "reset">) => void;
  readonly restart: (label: Core.LogId) => void;
  readonly lay: (label: Core.LogId | undefined) => void;
  readonly copyFrom: (other: Hidden.MirrorLog) => void;
}
export interface NetworkProfileGiven {
  readonly latencyMs: number;
  readonly jitterMs: number;
  readonly reorder: boolean;
}
export interface NewestBatch {
  readonly kind: Hidden.BatchKind;
  readonly sequence: number;
  readonly offset: number;
  readonly bytes: number;
}
export interface NodeAuth {
  readonly state: Kv.AuthState;
  readonly checkRoot: (caller: Server.Caller | undefined, what: string) => void;
  readonly checkUser: (caller: Server.Caller | undefined) => void;
  readonly change: (command: Codec.AuthCommand, options?: Hidden.AuthOptionsGiven) => Promise<Kv.AuthState>;
}
export interface NodeCondition {
  readonly loopBlockedMs: number;
  readonly hasRoom: boolean;
  readonly refusesWrites: boolean;
  readonly tick: () => void;
  readonly roomChanged: (available: boolean) => boolean;
  readonly facts: () => Omit<Hidden.HealthFacts, "state">;
}
export interface NodeDisk {
  readonly slowness: number;
  readonly open: (process: any, clock: any, options: Core.OpenStorageOptions) => Promise<Core.OpenedStorage>;
  readonly processEnded: () => void;
  readonly powerLost: () => void;
  readonly failNext: () => void;
  readonly flipSealedBit: (part?: "any" | "head") => { readonly path: string; readonly offset: number; } | undefined;
  readonly fileCount: number;
  readonly newestBatches: readonly number[];
  readonly limitRoom: (bytes: number) => void;
  readonly heal: () => void;
}
export interface NodeDiskProfileGiven {
  readonly syncMs: number;
  readonly segmentBytes: number;
  readonly snapshotsKept?: number;
}
export interface NodeMirror {
  readonly nodeId: number;
  readonly written: Hidden.MirrorLog;
  readonly durable: Hidden.MirrorLog;
  readonly pending: Core.LogWrite[];
  readonly write: (write: Core.LogWrite) => void;
  readonly persisted: (batch: Core.BatchId) => void;
  readonly saved: (label: Core.LogId) => void;
  readonly survives: (index: number, term: number) => boolean;
  readonly purged: (upTo: Core.LogId) => void;
  readonly wasDurable: (index: number, term: number) => boolean;
  readonly reopen: (found: Hidden.ReopenedGiven) => string | undefined;
}
export interface NodePorts {
  readonly settings: Hidden.PortSettings;
  readonly clients: Hidden.ConnectionGate;
  readonly operators: Hidden.ConnectionGate;
  readonly metrics: Hidden.PortMetrics;
}
export interface NodePortsGiven {
  readonly settings: Hidden.PortSettingsGiven;
  readonly clients: any;
  readonly operators: any;
  readonly metrics: Hidden.PortMetricsGiven;
}
export interface PeerIdentityGiven {
  readonly clusterId: string;
  readonly nodeId: Core.NodeId;
  readonly instanceId: string;
  readonly featureLevel: number;
  readonly recordedAt?: Core.LogIndex;
}
export interface PeerTransportMetrics {
  readonly messagesSent: number;
  readonly messagesDropped: number;
  readonly messagesReceived: number;
  readonly malformedMessages: number;
  readonly connectionsLost: number;
  readonly peersRefused: number;
  readonly snapshotCallsFailed: number;
}
export interface PortMetrics {
  readonly handshakes: number;
  readonly pingFloods: number;
  readonly slowRequests: number;
  readonly slowReaders: number;
  readonly unreadAnswers: number;
  readonly watchesRefused: number;
}
export interface PortMetricsGiven {
  readonly handshakes: number;
  readonly pingFloods: number;
  readonly slowRequests: number;
  readonly slowReaders: number;
  readonly unreadAnswers: number;
  readonly watchesRefused: number;
}
export interface PortSettings {
  readonly connectionsMax: number;
  readonly connectionsPerAddressMax: number;
  readonly adminConnectionsMax: number;
  readonly adminConnectionsPerAddressMax: number;
  readonly callsPerConnectionMax: number;
  readonly watchesPerConnectionMax: number;
  readonly requestBytesMax: number;
  readonly answerBytesMax: number;
  readonly unsentBytesMax: number;
  readonly headerBytesMax: number;
  readonly handshakeTimeoutMs: number;
  readonly connectionIdleMs: number;
  readonly keepaliveIntervalMs: number;
  readonly keepaliveTimeoutMs: number;
  readonly idlePingsMax: number;
  readonly slowRequestMs: number;
  readonly slowReaderMs: number;
}
export interface PortSettingsGiven {
  readonly connectionsMax: number;
  readonly connectionsPerAddressMax: number;
  readonly adminConnectionsMax: number;
  readonly adminConnectionsPerAddressMax: number;
  readonly callsPerConnectionMax: number;
  readonly watchesPerConnectionMax: number;
  readonly requestBytesMax: number;
  readonly answerBytesMax: number;
  readonly unsentBytesMax: number;
  readonly headerBytesMax: number;
  readonly handshakeTimeoutMs: number;
  readonly connectionIdleMs: number;
  readonly keepaliveIntervalMs: number;
  readonly keepaliveTimeoutMs: number;
  readonly idlePingsMax: number;
  readonly slowRequestMs: number;
  readonly slowReaderMs: number;
}
export interface PortsReading {
  readonly clients: Hidden.GateMetrics;
  readonly operators: Hidden.GateMetrics;
  readonly ended: Readonly<Hidden.PortMetrics>;
}
export interface Process {
  readonly nodeId: number;
  readonly incarnation: number;
  readonly alive: boolean;
  readonly nowMs: number;
  readonly isPaused: boolean;
  readonly pause: (durationMs: number) => void;
  readonly enter: (handler: () => void) => void;
  readonly schedule: (delayMs: number, handler: () => void) => Hidden.ScheduledEvent;
  readonly kill: () => void;
  readonly whenEnded: (listener: () => void) => void;
}
export interface ProposalOptionsGiven {
  readonly admission?: Hidden.AdmissionGiven | undefined;
  readonly signal?: Hidden.CancelSignalGiven | undefined;
  readonly timeoutMs?: number | undefined;
}
export interface RecipePortsGiven {
  readonly client: Client.EngineClient;
  readonly clock: Core.Clock;
}
export interface RecordSource {
  readonly size: number;
  readonly get: (key: string) => Kv.KvRecord | undefined;
  readonly walk: (range: Kv.KeyRange, visit: Kv.RecordVisitor) => void;
  readonly walkBack: (range: Kv.KeyRange, visit: Kv.RecordVisitor) => void;
}
export interface RecordSourceGiven {
  readonly size: number;
  readonly get: (key: string) => Kv.KvRecord | undefined;
  readonly walk: (range: Kv.KeyRange, visit: Kv.RecordVisitor) => void;
  readonly walkBack: (range: Kv.KeyRange, visit: Kv.RecordVisitor) => void;
}
export interface RefusedConnection {
  readonly address: string;
  readonly limit: string;
}
export interface RefusedConnectionGiven {
  readonly address: string;
  readonly limit: string;
}
export interface RegistrationSetupGiven {
  readonly ports: Hidden.RecipePortsGiven;
  readonly ownerships: any;
  readonly what: string;
  readonly key: string;
  readonly value: Client.Bytes;
  readonly encode: (value: unknown) => Client.Bytes;
}
export interface ReopenedGiven {
  readonly entries: readonly Core.Entry[];
  readonly snapshot: Core.LogId | undefined;
  readonly hardState: Core.HardState | undefined;
  readonly base: Core.LogId;
}
export interface ResolvedConnectOptionsGiven {
  readonly endpoints: readonly string[];
  readonly timeoutMs: number;
  readonly readyTimeoutMs: number;
  readonly connectTimeoutMs: number;
  readonly callsInFlightMax: number;
  readonly answerBytesMax: number;
  readonly session: boolean;
  readonly silenceTimeoutMs: number;
  readonly credentials: any | undefined;
  readonly tls: Hidden.TlsSourceGiven | undefined;
}
export interface Roster {
  readonly committed: Core.MembershipConfiguration;
  readonly observe: ({ committedConfiguration, configuration }: Core.RaftStatus) => void;
  readonly isQuorum: (has: (id: number) => boolean) => boolean;
  readonly isQuorumWithout: (removed: readonly number[], has: (id: number) => boolean) => boolean;
  readonly has: (id: number) => boolean;
}
export interface RunPlace {
  readonly first: Core.LogIndex;
  readonly batchOffset: number;
  readonly batchBytes: number;
  readonly runOffset: number;
}
export interface RunPlaceGiven {
  readonly first: Core.LogIndex;
  readonly batchOffset: number;
  readonly batchBytes: number;
  readonly runOffset: number;
}
export interface RunSlice {
  readonly segment: Hidden.Segment;
  readonly place: Hidden.RunPlace;
  readonly from: Core.LogIndex;
  readonly to: Core.LogIndex;
}
export interface RunTable {
  readonly length: number;
  readonly firstAt: (i: number) => Core.LogIndex;
  readonly at: (i: number) => Hidden.RunPlace;
  readonly push: (run: Hidden.RunPlaceGiven) => void;
  readonly truncateFrom: (index: Core.LogIndex) => void;
  readonly find: (index: Core.LogIndex) => number;
}
export interface ScheduledEvent {
  readonly atMs: number;
  readonly order: number;
  readonly run: () => void;
  readonly cancelled: boolean;
}
export interface SecurityMetrics {
  readonly certificateEndsMs: number;
  readonly certificatesRefused: number;
}
export interface SecuritySettings {
  readonly tlsCert: string;
  readonly tlsKey: string;
  readonly tlsCa: string;
  readonly tlsClientAuth: "none" | "require";
  readonly tlsMinVersion: Client.TlsVersion;
  readonly clusterSecret: string;
}
export interface SecuritySettingsGiven {
  readonly tlsCert: string;
  readonly tlsKey: string;
  readonly tlsCa: string;
  readonly tlsClientAuth: "none" | "require";
  readonly tlsMinVersion: Client.TlsVersion;
  readonly clusterSecret: string;
}
export interface Segment {
  readonly ordinal: number;
  readonly path: string;
  readonly file: Storage.FileHandle;
  readonly bytes: number;
  readonly nonce: bigint;
  readonly nextNonce: bigint;
  readonly position: Core.LogId;
  readonly runs: Hidden.RunTable;
  readonly end: number;
  readonly hasRoomFor: (batchBytes: number) => boolean;
  readonly canRoll: boolean;
}
export interface SegmentGiven {
  readonly ordinal: number;
  readonly path: string;
  readonly file: Storage.FileHandle;
  readonly bytes: number;
  readonly nonce: bigint;
  readonly nextNonce: bigint;
  readonly position: Core.LogId;
  readonly runs: any;
  readonly end: number;
  readonly hasRoomFor: (batchBytes: number) => boolean;
  readonly canRoll: boolean;
}
export interface Session {
  readonly id: number;
  readonly owner: string;
  readonly acknowledged: number;
  readonly outcomes: number;
  readonly bytes: number;
}
export interface SessionCancel {
  readonly kind: "cancel";
  readonly target: number;
}
export interface SessionCancelGiven {
  readonly kind: "cancel";
  readonly target: number;
}
export interface SessionGiven {
  readonly id: number;
  readonly owner: string;
  readonly acknowledged: number;
  readonly outcomes: number;
  readonly bytes: number;
}
export interface SessionHello {
  readonly nodeId: number;
}
export interface SessionHelloGiven {
  readonly nodeId: number;
}
export interface SessionHostGiven {
  readonly client: Client.AbstractKvClient;
  readonly clock: Core.Clock;
  readonly sessions: Set<{ abandon: () => void; }>;
}
export interface SessionQuery {
  readonly kind: "query";
  readonly query: Uint8Array;
  readonly policy: number | undefined;
  readonly id: number;
  readonly timeoutMs: number;
}
export interface SessionQueryGiven {
  readonly kind: "query";
  readonly query: Uint8Array;
  readonly policy: number | undefined;
  readonly id: number;
  readonly timeoutMs: number;
}
export interface SessionQueryResult {
  readonly kind: "query";
  readonly id: number;
  readonly answer: Uint8Array;
}
export interface SessionQueryResultGiven {
  readonly kind: "query";
  readonly id: number;
  readonly answer: Uint8Array;
}
export interface SessionRead {
  readonly kind: "read";
  readonly keys: readonly Uint8Array[];
  readonly policy: number | undefined;
  readonly id: number;
  readonly timeoutMs: number;
}
export interface SessionReadGiven {
  readonly kind: "read";
  readonly keys: readonly Uint8Array[];
  readonly policy: number | undefined;
  readonly id: number;
  readonly timeoutMs: number;
}
export interface SessionReadResult {
  readonly kind: "read";
  readonly id: number;
  readonly more: boolean;
  readonly values: readonly (Uint8Array | undefined)[];
}
export interface SessionReadResultGiven {
  readonly kind: "read";
  readonly id: number;
  readonly more: boolean;
  readonly values: readonly (Uint8Array | undefined)[];
}
export interface SessionScan {
  readonly kind: "scan";
  readonly prefix: Uint8Array;
  readonly policy: number | undefined;
  readonly id: number;
  readonly timeoutMs: number;
}
export interface SessionScanGiven {
  readonly kind: "scan";
  readonly prefix: Uint8Array;
  readonly policy: number | undefined;
  readonly id: number;
  readonly timeoutMs: number;
}
export interface SessionScanResult {
  readonly kind: "scan";
  readonly id: number;
  readonly more: boolean;
  readonly entries: readonly Codec.SessionScanEntry[];
  readonly revision: number;
}
export interface SessionScanResultGiven {
  readonly kind: "scan";
  readonly id: number;
  readonly more: boolean;
  readonly entries: readonly Codec.SessionScanEntry[];
  readonly revision: number;
}
export interface SessionUnknown {
  readonly kind: "none";
  readonly id: number;
  readonly timeoutMs: number;
}
export interface SessionView {
  readonly sessions: () => Iterable<Hidden.Session>;
  readonly outcomes: (session: number) => Iterable<readonly [sequence: number, stored: Hidden.StoredOutcome]>;
}
export interface SessionViewGiven {
  readonly sessions: () => Iterable<Hidden.SessionGiven>;
  readonly outcomes: (session: number) => Iterable<readonly [sequence: number, stored: Hidden.StoredOutcomeGiven]>;
}
export interface SessionWrite {
  readonly kind: "write";
  readonly command: Uint8Array;
  readonly id: number;
  readonly timeoutMs: number;
}
export interface SessionWriteGiven {
  readonly kind: "write";
  readonly command: Uint8Array;
  readonly id: number;
  readonly timeoutMs: number;
}
export interface SessionWriteResult {
  readonly kind: "write";
  readonly id: number;
  readonly succeeded: boolean;
  readonly revision: number;
  readonly existed: boolean;
  readonly detail?: Uint8Array | undefined;
}
export interface SessionWriteResultGiven {
  readonly kind: "write";
  readonly id: number;
  readonly succeeded: boolean;
  readonly revision: number;
  readonly existed: boolean;
  readonly detail?: Uint8Array | undefined;
}
export interface SimulatedDirectory {
  readonly names: () => readonly string[];
  readonly get: (name: string) => Hidden.SimulatedFile | undefined;
  readonly set: (name: string, file: any) => void;
  readonly remove: (name: string) => void;
  readonly rename: (from: string, target: any, to: string) => void;
  readonly sync: () => void;
  readonly powerLoss: (random: Core.Random) => void;
  readonly files: () => Iterable<Hidden.SimulatedFile>;
  readonly bytes: number;
}
export interface SimulatedFile {
  readonly size: number;
  readonly content: () => Uint8Array;
  readonly read: (target: Uint8Array, targetOffset: number, length: number, position: number) => number;
  readonly issue: (source: Uint8Array, position: number) => Hidden.InFlightWrite;
  readonly landed: (write: Hidden.InFlightWriteGiven, durable: boolean) => void;
  readonly failed: (write: Hidden.InFlightWriteGiven) => void;
  readonly sync: () => void;
  readonly syncFailed: () => void;
  readonly truncate: () => void;
  readonly replace: (content: Uint8Array) => void;
  readonly kill: (random: Core.Random) => void;
  readonly powerLoss: (random: Core.Random) => void;
}
export interface SimulatedNodeSetupGiven {
  readonly id: number;
  readonly members: readonly Core.Member[];
  readonly world: Simulator.World;
  readonly network: any;
  readonly createDirectory: (number: number) => Hidden.DirectoryGiven;
  readonly enrolled: boolean;
  readonly witness: any;
  readonly raftOptions: Core.RaftOptions;
  readonly driverOptions: ServerDriver.DriverOptions;
  readonly stalls: Hidden.StallProfileGiven;
  readonly random: Simulator.Prng;
  readonly createMachine: (watch: Hidden.MachineWatch) => Simulator.ObservedMachine;
  readonly entered: (node: Simulator.SimulatedNode) => void;
  readonly onLog: (node: Simulator.SimulatedNode, message: string) => void;
  readonly seen: (branch: Hidden.CoverageName) => void;
  readonly onState: (node: Simulator.SimulatedNode, machine: Simulator.ObservedMachine) => void;
  readonly onMetrics: (metrics: Server.DriverMetrics) => void;
  readonly onEnded: (node: Simulator.SimulatedNode) => void;
}
export interface SimulationFailureGiven {
  readonly seed: number;
  readonly reason: string;
  readonly report: string;
  readonly cause?: unknown;
}
export interface SnapshotFacts {
  readonly lastIncluded: Core.LogId;
  readonly bytes: number;
}
export interface SnapshotFactsGiven {
  readonly lastIncluded: Core.LogId;
  readonly bytes: number;
}
export interface SnapshotSurvey {
  readonly good: readonly Core.SnapshotLabel[];
  readonly damaged: readonly Hidden.DamagedSnapshot[];
}
export interface StallProfile {
  readonly chance: number;
  readonly maxMs: number;
}
export interface StallProfileGiven {
  readonly chance: number;
  readonly maxMs: number;
}
export interface StoreReading {
  readonly revision: number;
  readonly oldestRevision: number;
  readonly lastApplied: number;
  readonly keys: number;
  readonly bytes: number;
  readonly leases: number;
}
export interface StoreState {
  readonly revision: number;
  readonly records: Hidden.RecordSource;
  readonly history: Hidden.HistoryEvents;
  readonly leases: Hidden.LeaseView;
  readonly sessions: Hidden.SessionView;
  readonly auth: Kv.AuthState;
}
export interface StoreStateGiven {
  readonly revision: number;
  readonly records: Hidden.RecordSourceGiven;
  readonly history: Hidden.HistoryEventsGiven;
  readonly leases: Hidden.LeaseViewGiven;
  readonly sessions: Hidden.SessionViewGiven;
  readonly auth: Kv.AuthState;
}
export interface StoredCommand {
  readonly bytes: Uint8Array;
  readonly outcome: Kv.WriteOutcome;
  readonly events: readonly Kv.KvEvent[];
}
export interface StoredCommandGiven {
  readonly bytes: Uint8Array;
  readonly outcome: Kv.WriteOutcome;
  readonly events: readonly Kv.KvEvent[];
}
export interface StoredEvent {
  readonly revision: number;
  readonly key: string;
  readonly record: Kv.StoredRecord | undefined;
  readonly kept: boolean;
  readonly previous: Kv.StoredRecord | undefined;
}
export interface StoredOutcome {
  readonly succeeded: boolean;
  readonly revision: number;
  readonly existed: boolean;
  readonly detail: Uint8Array;
  readonly refusal: Kv.WriteRefusal | undefined;
}
export interface StoredOutcomeGiven {
  readonly succeeded: boolean;
  readonly revision: number;
  readonly existed: boolean;
  readonly detail: Uint8Array;
  readonly refusal: Kv.WriteRefusal | undefined;
}
export interface StoredSession {
  readonly acknowledged: number;
  readonly owner: string;
}
export interface StoredState {
  readonly revision: number;
  readonly oldestRevision: number;
  readonly oldestEventRevision: number;
}
export interface TermRuns {
  readonly base: Core.LogId;
  readonly toArray: () => readonly Core.LogId[];
  readonly termAt: (index: Core.LogIndex) => Core.Term;
  readonly replaceFrom: (first: Core.LogIndex, term: Core.Term) => void;
  readonly dropUpTo: (base: Core.LogId) => void;
  readonly restart: (base: Core.LogId) => void;
}
export interface ThreadCallOptionsGiven {
  readonly signal?: AbortSignal | undefined;
  readonly timeoutMs?: number;
  readonly consistency?: Client.Consistency;
}
export interface ThreadResults {
  readonly write: Client.KvWriteOutcome;
  readonly read: (Uint8Array | undefined)[];
  readonly scan: Client.ScanResult;
  readonly query: Codec.KvQueryResult;
  readonly members: readonly Client.MemberInfo[];
  readonly leaderId: Core.NodeId | undefined;
  readonly watch: number;
  readonly next: { readonly batch: Client.WatchBatch | undefined; readonly revision: number; };
}
export interface ThreadStatus {
  readonly leader: Client.LeaderInfo | undefined;
  readonly membership: Client.MembershipSnapshot;
}
export interface ThreadStatusGiven {
  readonly leader: Client.LeaderInfo | undefined;
  readonly membership: Client.MembershipSnapshot;
}
export interface TickFeed {
  readonly subscribe: (listener: () => void) => () => void;
  readonly tick: () => void;
}
export interface TlsSourceGiven {
  readonly current: () => Client.TlsContext;
  readonly problem: string | undefined;
}
export interface TokenPortsGiven {
  readonly clusterId: string;
  readonly nowMs: () => number;
}
export interface Trace {
  readonly note: (atMs: number, what: string, subject: number, value: number, detail?: (() => string)) => void;
  readonly digest: (value: number) => void;
  readonly count: number;
  readonly hash: string;
  readonly tail: (lines: number) => string[];
}
export interface TwinEvent {
  readonly revision: number;
  readonly key: string;
  readonly record: Hidden.TwinRecord | undefined;
  readonly previous: Hidden.TwinRecord | undefined;
}
export interface TwinLease {
  readonly ttlMs: number;
  readonly deadlineMs: number;
}
export interface TwinOutcome {
  readonly succeeded: boolean;
  readonly revision: number;
  readonly refusal: string | undefined;
  readonly detail: string;
}
export interface TwinRecord {
  readonly value: string;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease: number;
}
export interface TwinStore {
  readonly records: Map<string, Hidden.TwinRecord>;
  readonly leases: Map<number, Hidden.TwinLease>;
  readonly events: Hidden.TwinEvent[];
  readonly revision: number;
  readonly oldestRevision: number;
  readonly nowMs: number;
  readonly apply: (index: number, bytes: Uint8Array) => Hidden.TwinOutcome;
  readonly granted: readonly number[];
}
export interface VoterSets {
  readonly incoming: readonly Core.NodeId[];
  readonly outgoing: readonly Core.NodeId[];
}
export interface VoterSetsGiven {
  readonly incoming: readonly Core.NodeId[];
  readonly outgoing: readonly Core.NodeId[];
}
export interface Witness {
  readonly violation: Simulator.Violation | undefined;
  readonly writing: (mirror: any, write: Core.LogWrite) => void;
  readonly sending: (mirror: any, envelope: Core.Envelope) => void;
  readonly applied: (mirror: any, entry: Simulator.AppliedEntry) => void;
  readonly restored: (mirror: any, index: number) => void;
  readonly snapshot: (mirror: any, lastIncluded: Core.LogId) => void;
  readonly stepped: (mirror: any, status: Core.RaftStatus, before: Core.RaftStatus | undefined) => void;
  readonly recovered: (mirror: any, hardState: Core.HardState | undefined) => void;
  readonly report: (rule: string, message: string) => void;
}
export interface WriteRequestOptionsGiven {
  readonly caller?: Server.Caller | undefined;
  readonly signal?: Hidden.CancelSignalGiven | undefined;
  readonly timeoutMs?: number | undefined;
}
export type AdmissionGiven = "normal" | "renewal" | "upkeep";
export type AuthPart = { readonly kind: "authState"; readonly revision: number; readonly enabled: boolean; } | { readonly kind: "user"; readonly name: string; } | { readonly kind: "role"; readonly name: string; };
export type BatchKind = string;
export type BugListenerGiven = (error: unknown, method: string) => void;
export type CoverageName = string;
export type CoverageNameGiven = "NODE_REMOVED" | "leader elected" | "leader stepped down: no majority heard" | "leader deposed by a higher term" | "vote granted" | "vote refused" | "pre-vote granted" | "pre-vote refused" | "conflict: log too short" | "conflict: other term" | "append refused with a higher term" | "log became shorter" | "commit ahead of the leader's own disk" | "peer in probe" | "peer in snapshot" | "snapshot saved" | "snapshot installed" | "snapshot chunk damaged" | "snapshot resumed" | "state restored at start" | "snapshot pulled by a node that joins" | "log purged" | "log reset" | "log reset at start" | "entries read back from disk" | "read forwarded to the leader" | "forwarded read answered" | "forwarded read refused" | "lease read served" | "lease read refused, asked for a round" | "proposal refused" | "wall clock jump noticed" | "outcome unknown" | "transaction answered" | "transaction of unknown outcome" | "watched event" | "watch ended: compacted" | "lease kept alive" | "message duplicated" | "message strayed" | "disk failure stopped a node" | "torn tail cut" | "disk full: writes refused" | "damaged log refused" | "conflict truncated a configuration" | "joint entered" | "joint left by another leader" | "leader removed" | "learner promoted automatically" | "change refused: not the leader" | "change refused: another in progress" | "change refused: other version" | "change refused: learner not ready" | "change refused: quorum at risk" | "change refused: makes no sense" | "change refused: noop not committed" | "change of unknown outcome" | "routed call answered" | "routed call refused" | "routed call unknown" | "apply cut into slices" | "impossible message dropped" | "change refused otherwise" | "log tail dropped" | "transfer hold dropped";
export type JoinAs = string;
export type JoinAsGiven = "readOnly" | "promotable";
export type LeaseListenerGiven = (untilMs: number) => void;
export type LeasePart = { readonly kind: "leaseState"; readonly clock: Hidden.LeaseClock; } | { readonly kind: "lease"; readonly lease: Hidden.Lease; } | ({ readonly kind: "session"; readonly id: number; } & Hidden.StoredSession) | { readonly kind: "outcome"; readonly session: number; readonly sequence: number; readonly outcome: Hidden.StoredOutcome; };
export type LogChangeGiven = { readonly kind: "run"; readonly run: Hidden.BatchRunGiven; } | { readonly kind: "reset"; readonly base: Core.LogId; };
export type MemberAction = string;
export type MemberActionGiven = "join" | "rejoin" | "remove" | "removeLeader" | "batchRemove" | "promote" | "batchPromote";
export type Result<Value> = IteratorReturnResult<undefined> | IteratorYieldResult<Value>;
export type SegmentEnd = { readonly kind: "roll"; } | { readonly kind: "tail"; readonly offset: number; readonly looksTorn: boolean; };
export type SnapshotProfileGiven = { readonly snapshotLogBytes: number; readonly snapshotEntries: number; readonly logTailBytes: number; readonly logBytesMax: number; readonly snapshotChunkBytes: number; readonly snapshotWindowChunks: number; readonly snapshotTransfersMax: number; readonly snapshotBytesPerSecond: number; };
export type ThreadRequestGiven = { readonly kind: "write"; readonly command: Uint8Array; } | { readonly kind: "read"; readonly keys: readonly Uint8Array[]; } | { readonly kind: "scan"; readonly prefix: Uint8Array; } | { readonly kind: "query"; readonly query: Codec.KvQuery; } | { readonly kind: "members"; } | { readonly kind: "leaderId"; } | { readonly kind: "watch"; readonly watch: number; readonly selection: Client.KeySelection; readonly options: Omit<Client.WatchOptions, "signal">; } | { readonly kind: "next"; readonly watch: number; };
export type VoteResult = string;

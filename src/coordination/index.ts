/**
 * Locks, elections and other coordination recipes for any client. Start with {@link withLock} or
 * {@link runAsLeader}. Each also accepts a promise of a client, for which its calls then wait.
 * @module d-engine/coordination
 */

export type { BarrierWaitOptions } from "./barrier/barrier.ts";
export { Barrier, barrier } from "./barrier/barrier.ts";
export { Channel, channel, type SubscribeOptions } from "./channel/channel.ts";
export type {
  ChannelEvent,
  MissedEvent,
  PrefixEvent,
  Subscription,
} from "./channel/subscription.ts";
export type { CoordinationClient } from "./coordination-client.ts";
export { Counter, type CounterAddOptions, counter } from "./counter/counter.ts";
export type { ElectOptions } from "./election/elect.ts";
export { elect } from "./election/elect.ts";
export type { Leader, ObserveOptions } from "./election/leader-observation.ts";
export type { Leadership } from "./election/leadership.ts";
export { observe } from "./election/observe.ts";
export type { LeadershipLoss, RunAsLeaderOptions } from "./election/run-as-leader.ts";
export { runAsLeader } from "./election/run-as-leader.ts";
export type { ListingOptions } from "./listing-options.ts";
export type { AcquireOptions } from "./lock/acquire.ts";
export type { BreakLockOptions, BrokenLock } from "./lock/break-lock.ts";
export { breakLock } from "./lock/break-lock.ts";
export type { Held, Lock } from "./lock/held.ts";
export type { HeldTxn } from "./lock/held-txn.ts";
export type { LockEntry, LockInfo, LockKind, LockList } from "./lock/list-locks.ts";
export { listLocks } from "./lock/list-locks.ts";
export { acquireLock, tryLock, withLock } from "./lock/lock.ts";
export type { Check, Codec, Parser } from "./map/codec.ts";
export { jsonCodec } from "./map/codec.ts";
export type { MapState } from "./map/live-map.ts";
export { LiveMap } from "./map/live-map.ts";
export { map } from "./map/map.ts";
export type { MapChange, MapChanges } from "./map/map-changes.ts";
export type {
  InvalidEntry,
  MapOptions,
  MapSetOptions,
  MapWriteOptions,
} from "./map/map-options.ts";
export { MAP_DEFAULTS } from "./map/map-options.ts";
export type { OnceOptions } from "./once/once.ts";
export { once } from "./once/once.ts";
export type { OnlyOneOptions } from "./only-one/only-one.ts";
export { onlyOne } from "./only-one/only-one.ts";
export type { ProcessInfo } from "./ownership/process-label.ts";
export type {
  RecordEntry,
  RecordEvent,
  RecordList,
  RecordListOptions,
  RecordSelection,
  Records,
  RecordsOptions,
  RecordWatch,
  RecordWatchOptions,
  TransactionRecords,
  UpdateOptions,
} from "./records/record-types.ts";
export { records } from "./records/records.ts";
export type { RegistrationState } from "./registry/registration.ts";
export { Registration } from "./registry/registration.ts";
export type { RegisterOptions, Services } from "./registry/registry.ts";
export { discover, register } from "./registry/registry.ts";
export type { ScheduleList } from "./schedule/list-schedules.ts";
export { listSchedules } from "./schedule/list-schedules.ts";
export type { ScheduleInfo } from "./schedule/read-schedules.ts";
export type { RunNowOptions, RunNowResult } from "./schedule/run-schedule-now.ts";
export { runScheduleNow } from "./schedule/run-schedule-now.ts";
export type { ScheduleOptions } from "./schedule/schedule.ts";
export { schedule } from "./schedule/schedule.ts";
export type { ScheduledRun } from "./schedule/scheduled-run.ts";
export type { Schedule } from "./schedule/scheduler.ts";
export type { Permit, Semaphore } from "./semaphore/semaphore.ts";
export { semaphore } from "./semaphore/semaphore.ts";
export type { TransactOptions } from "./transact/transact.ts";
export { transact } from "./transact/transact.ts";
export type {
  Transaction,
  TransactionPutOptions,
  TransactionRange,
  TransactionRangeOptions,
} from "./transact/transaction.ts";
export type { StandardSchema, Validation, ValidationIssue } from "./validate/standard-schema.ts";
export type { Validator } from "./validate/validator.ts";

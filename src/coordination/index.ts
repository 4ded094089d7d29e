/**
 * Locks, elections and other coordination recipes for any client. Start with {@link withLock} or
 * {@link runAsLeader}. Each also accepts a promise of a client, for which its calls then wait.
 * @module @d-engine/coordination
 */

export type { BarrierWaitOptions } from "./barrier/barrier.js";
export { Barrier, barrier } from "./barrier/barrier.js";
export { Channel, channel, type SubscribeOptions } from "./channel/channel.js";
export type {
  ChannelEvent,
  MissedEvent,
  PrefixEvent,
  Subscription,
} from "./channel/subscription.js";
export type { CoordinationClient } from "./coordination-client.js";
export { Counter, type CounterAddOptions, counter } from "./counter/counter.js";
export type { ElectOptions } from "./election/elect.js";
export { elect } from "./election/elect.js";
export type { Leader, ObserveOptions } from "./election/leader-observation.js";
export type { Leadership } from "./election/leadership.js";
export { observe } from "./election/observe.js";
export type { LeadershipLoss, RunAsLeaderOptions } from "./election/run-as-leader.js";
export { runAsLeader } from "./election/run-as-leader.js";
export type { ListingOptions } from "./listing-options.js";
export type { AcquireOptions } from "./lock/acquire.js";
export type { BreakLockOptions, BrokenLock } from "./lock/break-lock.js";
export { breakLock } from "./lock/break-lock.js";
export type { Held, Lock } from "./lock/held.js";
export type { HeldTxn } from "./lock/held-txn.js";
export type { LockEntry, LockInfo, LockKind, LockList } from "./lock/list-locks.js";
export { listLocks } from "./lock/list-locks.js";
export { acquireLock, tryLock, withLock } from "./lock/lock.js";
export type { Check, Codec, Parser } from "./map/codec.js";
export { jsonCodec } from "./map/codec.js";
export type { MapState } from "./map/live-map.js";
export { LiveMap } from "./map/live-map.js";
export { map } from "./map/map.js";
export type { MapChange, MapChanges } from "./map/map-changes.js";
export type {
  InvalidEntry,
  MapOptions,
  MapSetOptions,
  MapWriteOptions,
} from "./map/map-options.js";
export { MAP_DEFAULTS } from "./map/map-options.js";
export type { OnceOptions } from "./once/once.js";
export { once } from "./once/once.js";
export type { OnlyOneOptions } from "./only-one/only-one.js";
export { onlyOne } from "./only-one/only-one.js";
export type { ProcessInfo } from "./ownership/process-label.js";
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
} from "./records/record-types.js";
export { records } from "./records/records.js";
export type { RegistrationState } from "./registry/registration.js";
export { Registration } from "./registry/registration.js";
export type { RegisterOptions, Services } from "./registry/registry.js";
export { discover, register } from "./registry/registry.js";
export type { ScheduleList } from "./schedule/list-schedules.js";
export { listSchedules } from "./schedule/list-schedules.js";
export type { ScheduleInfo } from "./schedule/read-schedules.js";
export type { RunNowOptions, RunNowResult } from "./schedule/run-schedule-now.js";
export { runScheduleNow } from "./schedule/run-schedule-now.js";
export type { ScheduleOptions } from "./schedule/schedule.js";
export { schedule } from "./schedule/schedule.js";
export type { ScheduledRun } from "./schedule/scheduled-run.js";
export type { Schedule } from "./schedule/scheduler.js";
export type { Permit, Semaphore } from "./semaphore/semaphore.js";
export { semaphore } from "./semaphore/semaphore.js";
export type { TransactOptions } from "./transact/transact.js";
export { transact } from "./transact/transact.js";
export type {
  Transaction,
  TransactionPutOptions,
  TransactionRange,
  TransactionRangeOptions,
} from "./transact/transaction.js";
export type { StandardSchema, Validation, ValidationIssue } from "./validate/standard-schema.js";
export type { Validator } from "./validate/validator.js";

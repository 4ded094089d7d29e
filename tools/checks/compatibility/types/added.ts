/**
 * The names that users get with the next release, by the entry point of the published package. Each
 * will be supported in every later release. A name that only our own packages need belongs in `./internal`.
 */
export const ADDED: Readonly<Record<string, readonly string[]>> = {
  "d-engine/client": ["CompareAndSwapOptions"],
  "d-engine": [
    "CompareAndSwapOptions",
    "ExportedBackup",
    "ExportOptions",
    "ExportResult",
    "exportKeys",
    "ImportOptions",
    "ImportResult",
    "importKeys",
  ],
  "d-engine/adapters/ioredis": ["RedisClass", "RedisClassOptions", "redisClass"],
  "d-engine/adapters/nestjs-throttler": [
    "ThrottlerHits",
    "ThrottlerStorage",
    "ThrottlerStorageOptions",
    "throttlerStorage",
  ],
  "d-engine/adapters/rate-limiter-flexible": ["RateLimiterOptions", "rateLimiter"],
  "d-engine/adapters/socket.io": ["createAdapter", "SocketAdapterOptions"],
  "d-engine/coordination": [
    "Channel",
    "channel",
    "ChannelEvent",
    "CounterAddOptions",
    "MissedEvent",
    "PrefixEvent",
    "SubscribeOptions",
    "Subscription",
  ],
  "d-engine/jobs": [
    "GroupLimits",
    "JobSchedule",
    "JobScheduleOptions",
    "JobUndo",
    "SchedulePage",
    "SchedulesOptions",
    "UndoContext",
  ],
};

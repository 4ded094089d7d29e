/**
 * The names that users get with the next release, by the entry point of the published package. Each
 * will be supported in every later release. A name that only our own packages need belongs in `./internal`.
 */
export const ADDED: Readonly<Record<string, readonly string[]>> = {
  "d-engine": [
    "BackupCredentials",
    "BackupCredentialsProvider",
    "FileStorage",
    "FileStorageOptions",
    "MemoryStorage",
    "MemoryStorageOptions",
    "nodeFileStorage",
    "NodeFileStorageOptions",
    "OpenedStorage",
    "openFileStorage",
    "OpenStorageOptions",
  ],
  "d-engine/adapters/bullmq": [
    "InspectedDetails",
    "InspectedJob",
    "InspectedState",
    "inspectQueue",
    "QueueInspector",
  ],
  "d-engine/client": ["BackedUp", "BackUpOptions", "StoreUsage"],
  "d-engine/coordination": ["RecordListOptions", "Validator"],
  "d-engine/jobs": [
    "BatchHandler",
    "BatchJob",
    "BatchOptions",
    "BatchResults",
    "ChangeOptions",
    "ChildJob",
    "ChildOptions",
    "ChildQueue",
    "FollowOptions",
    "JobDefaults",
    "JobEvent",
    "JobEvents",
    "JobWait",
    "RetryLater",
    "StepOptions",
    "WaitForOptions",
  ],
};

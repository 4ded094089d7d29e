export { batchOffsets, entryBefore } from "./batch-offsets.js";
export type { DiskOperation } from "./disk-operation.js";
export { diskError } from "./disk-operation.js";
export type { SessionWrite } from "./log-session.js";
export {
  commandEntries,
  commandEntry,
  entryOf,
  entryText,
  hardStateOf,
  LogSession,
  openOptions,
  testIdentity,
} from "./log-session.js";
export { ManualClock } from "./manual-clock.js";
export { randomBytesOf, seededRandom } from "./seeded-random.js";
export type { DiskContents, SimulatedDiskOptions } from "./simulated-disk.js";
export { SimulatedDisk } from "./simulated-disk.js";
export { SimulatedStorage, settled } from "./simulated-storage.js";

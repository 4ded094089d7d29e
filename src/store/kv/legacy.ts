/** Names that exist only for programs written against earlier releases. */

export {
  /** @deprecated Use `runToCompletion`. */
  runToCompletion as wholeOf,
} from "./parts.ts";
export {
  /** @deprecated Use `MemoryQuota`. */
  MemoryQuota as StoreRoom,
} from "./room/memory-quota.ts";

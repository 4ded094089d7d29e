import type { Mutation } from "./mutation.js";

const limits = "packages/node/src/driver/snapshots/transfer-space.test.ts";
const smallDisks = "packages/d-engine/test/transfer-space.test.ts";
const streamed = "packages/server/test/snapshots/streamed-snapshot.test.ts";

/** Bugs in streaming a frozen state, and in the disk space that this may take. */
export const transferMutations: readonly Mutation[] = [
  {
    name: "stalled-reader-fills-disk",
    breaks: "pinned files never get writes refused",
    file: "packages/kv/src/pages/file-pins.ts",
    find: "pin.retiredBytes += bytes;",
    replace: "pin.retiredBytes += 0 * bytes;",
    tests: [smallDisks],
  },
  {
    name: "backup-fills-own-disk",
    breaks: "a download to the data's disk stops above the reserve",
    file: "packages/node/src/driver/snapshots/transfer-space.ts",
    find: "usage.sentBytes += bytes;",
    replace: "",
    tests: [limits],
  },
  {
    name: "reader-counts-as-stalled",
    breaks: "a transfer that is being read does not expire",
    file: "packages/node/src/driver/snapshots/transfer-space.ts",
    find: "usage.idleTicks = 0;",
    replace: "",
    tests: [limits],
  },
  {
    name: "receiver-uses-reserve",
    breaks: "a member receives only a snapshot that fits",
    file: "packages/node/src/driver/snapshots/incoming-snapshot.ts",
    find: "checkSpaceToReceive(this.#setup, this.label, heldBytes);",
    replace: "",
    tests: [smallDisks],
  },
  {
    name: "bookmark-forgets-key",
    breaks: "a chunk that is sent again has the same bytes",
    file: "packages/kv/src/snapshot/kv-snapshot.ts",
    find: "this.#lastKey = origin.#lastKey;",
    replace: "",
    tests: [streamed],
  },
  {
    name: "bookmark-forgets-revision",
    breaks: "a chunk of history that is sent again has the same bytes",
    file: "packages/kv/src/snapshot/kv-snapshot.ts",
    find: "this.#revision = origin.#revision;",
    replace: "this.#revision = view.state.history.oldestEventRevision;",
    tests: [streamed],
  },
  {
    name: "old-client-gets-checksum-last",
    breaks: "released clients get the checksum first",
    file: "packages/server/src/services/download-snapshot.ts",
    find: "piecesOf(frozen, checksumLast)",
    replace: "piecesOf(frozen, checksumLast || true)",
    tests: [streamed],
  },
];

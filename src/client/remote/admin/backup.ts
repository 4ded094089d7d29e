import { createHash } from "node:crypto";
import { EngineError } from "../../../base/errors.ts";
import { SNAPSHOT_NAMESPACE } from "../../../raft/ports/state-machine.ts";
import { encodeSnapshotRecords } from "../../../wire/codec/snapshot-records.ts";

/**
 * A backup is a snapshot file plus a final seal record that holds the SHA-256 of all preceding
 * bytes. Any copy of a backup can thus be verified, and the file is still a valid
 * `d_engine.common.Snapshot` message.
 *
 * Yields `pieces` followed by the seal. Throws `DATA_CORRUPTION` instead of sealing if `expected`
 * (hexadecimal) is given and does not match. A function is called after the last piece.
 * @internal
 */
export async function* sealedBackup(
  pieces: AsyncIterable<Uint8Array>,
  expected?: string | (() => string),
): AsyncGenerator<Uint8Array, void> {
  const hash = createHash("sha256");
  let bytes = 0;
  for await (const piece of pieces) {
    hash.update(piece);
    bytes += piece.length;
    yield piece;
  }
  const digest = hash.digest();
  const checksum = typeof expected === "function" ? expected() : expected;
  if (checksum !== undefined && digest.toString("hex") !== checksum) {
    throw new EngineError(
      "DATA_CORRUPTION",
      `snapshot checksum mismatch after ${bytes} bytes: got ${digest.toString("hex")}, ` +
        `expected ${checksum}; take another backup, from another node if it happens again`,
    );
  }
  const key = Uint8Array.of(SNAPSHOT_NAMESPACE.backupSeal);
  yield encodeSnapshotRecords([{ key, value: new Uint8Array(digest) }]);
}

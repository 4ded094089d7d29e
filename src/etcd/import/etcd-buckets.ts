import { type DescMessage, fromBinary, type MessageShape } from "../../wire/proto/index.ts";
import { BoltReader, corrupt, type FileBytes, notOfEtcd } from "../bolt/bolt-reader.ts";
import { LOGINS_BUCKET } from "../snapshot/logins-bucket.ts";

/** The buckets that an import reads, besides `key`, and those that it ignores. */
const imported = ["lease", "meta", "authUsers", "authRoles"];
const ignored = ["alarm", "auth", "cluster", "members", "members_removed", LOGINS_BUCKET];

/**
 * Opens an etcd database. This reads only a few pages, however large the file is.
 *
 * @throws EngineError `DATA_CORRUPTION` if the file is truncated or was not written by etcd
 */
export function openEtcdFile(file: FileBytes): BoltReader {
  const reader = new BoltReader(file);
  const names = reader.bucketNames;
  if (!names.includes("key")) throw notOfEtcd('it has no bucket "key"');
  const missing = imported.find((name) => !names.includes(name));
  const known = ["key", ...imported, ...ignored];
  // A bucket with a damaged name would otherwise look like one that was never created.
  if (missing !== undefined && names.some((name) => !known.includes(name))) {
    throw corrupt(`has an unknown bucket instead of "${missing}"`);
  }
  return reader;
}

/**
 * Decodes the value of an entry. `what` names the record in the error.
 *
 * @throws EngineError `DATA_CORRUPTION`
 */
export function decodeRecord<Schema extends DescMessage>(
  schema: Schema,
  value: Uint8Array,
  what: string,
): MessageShape<Schema> {
  try {
    return fromBinary(schema, value);
  } catch (cause) {
    throw corrupt(`has a damaged ${what}`, cause);
  }
}

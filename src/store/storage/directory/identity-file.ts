import { EngineError } from "../../../base/errors.ts";
import type { LogIndex } from "../../../base/ids.ts";
import type { NodeIdentity, StoreOrigin } from "../../../raft/ports/storage-engine.ts";
import { CodecError } from "../../../wire/codec/codec-error.ts";
import { encodeConfigurationRecord } from "../../../wire/codec/configuration-record.ts";
import type { FileSystem } from "../file-system.ts";
import { readSmallFile, replaceSmallFile } from "../small-file.ts";
import { dataCorruption, naming } from "../storage-errors.ts";
import { formatCheckedJson, parseCheckedJson } from "./checked-json.ts";
import { refuseWrongKind } from "./file-kinds.ts";

/**
 * `identity.json` is a checksummed JSON file that records which node owns a directory and which
 * format it uses. Every future format must keep this file, so a valid checksum with a higher
 * `format` means a newer version wrote it.
 *
 * Writing it is the last step of creating a data directory, and a directory without it counts as
 * never created. It is written to `identity.json.tmp`, synced and renamed, and then the directory
 * is synced.
 */
export const IDENTITY_NAME = "identity.json";
export const IDENTITY_TEMPORARY_NAME = "identity.json.tmp";

/**
 * The newest format of the whole data directory: the identity, the log and all other files. In
 * format 2, a checkpoint in `pages/` may take the place of a snapshot.
 */
export const DIRECTORY_FORMAT = 2;

/** The format of a directory without checkpoints, such as that of a custom state machine. */
export const SNAPSHOT_FORMAT = 1;

/** The contents of an identity file. */
export interface IdentityFile {
  readonly identity: NodeIdentity;
  readonly format: number;
}

/**
 * Reads the identity, or returns `undefined` if there is none. Also syncs the directory: the writer
 * may have been killed between rename and sync, and losing the file in a power failure would make
 * the log unusable.
 */
export async function readIdentity(
  fileSystem: FileSystem,
  directory: string,
): Promise<NodeIdentity | undefined> {
  return (await readIdentityFile(fileSystem, directory))?.identity;
}

/** Like `readIdentity`, with the directory's format. */
export async function readIdentityFile(
  fileSystem: FileSystem,
  directory: string,
): Promise<IdentityFile | undefined> {
  const path = `${directory}/${IDENTITY_NAME}`;
  return naming("reading", path, async () => {
    const status = await fileSystem.stat(path);
    if (status === undefined) return undefined;
    refuseWrongKind(path, status, "file");
    await fileSystem.syncDirectory(directory);
    const bytesMax = Math.min(status.bytes, identityBytesMax);
    return parseIdentity(path, await readSmallFile(fileSystem, path, bytesMax));
  });
}

/** Writes the identity durably. */
export async function writeIdentity(
  fileSystem: FileSystem,
  directory: string,
  { identity, format }: IdentityFile,
): Promise<void> {
  const path = `${directory}/${IDENTITY_NAME}`;
  const bytes = formatIdentity(identity, format);
  await naming("writing", path, () => {
    return replaceSmallFile(fileSystem, directory, IDENTITY_NAME, bytes);
  });
}

/** Encodes the contents of `identity.json`. */
export function formatIdentity(
  identity: NodeIdentity,
  format: number = SNAPSHOT_FORMAT,
): Uint8Array {
  return formatCheckedJson({ format, ...identity });
}

function parseIdentity(path: string, bytes: Uint8Array): IdentityFile {
  const fields = parseCheckedJson(path, bytes) as StoredIdentity;
  if (Number.isInteger(fields.format) && fields.format > DIRECTORY_FORMAT) {
    throw new EngineError(
      "VERSION_MISMATCH",
      `${path} has format ${fields.format}, but this version reads only up to ` +
        `${DIRECTORY_FORMAT}: use a newer version of d-engine; the data is unharmed`,
    );
  }
  const field = invalidField(fields);
  if (field !== undefined) throw dataCorruption(path, 0, `its field '${field}' is not valid`);
  const { nodeId, clusterId, instanceId, bootstrap, origin } = fields;
  // Directories created before clusters could add nodes lack this field. They all belong to initial
  // members.
  const joinedAt = fields.joinedAt ?? (0 as LogIndex);
  const identity = { nodeId, clusterId, instanceId, bootstrap: withOutgoing(bootstrap), joinedAt };
  return {
    identity: origin === undefined ? identity : { ...identity, origin },
    format: fields.format,
  };
}

/** Names the first field that is missing or has a value that no version writes. */
function invalidField(fields: StoredIdentity): keyof StoredIdentity | undefined {
  const { format, nodeId, clusterId, instanceId, bootstrap } = fields;
  const joinedAt = fields.joinedAt ?? 0;
  if (format !== DIRECTORY_FORMAT && format !== SNAPSHOT_FORMAT) return "format";
  if (typeof clusterId !== "string") return "clusterId";
  if (typeof instanceId !== "string" || !/^[0-9a-f]{32}$/.test(instanceId)) return "instanceId";
  if (!Number.isSafeInteger(joinedAt) || joinedAt < 0) return "joinedAt";
  if (!isBootstrap(bootstrap)) return "bootstrap";
  if (fields.origin !== undefined && !isOrigin(fields.origin)) return "origin";
  const isMember = joinedAt > 0 || bootstrap.members.some(({ id }) => id === nodeId);
  return Number.isInteger(nodeId) && nodeId >= 1 && nodeId < 2 ** 32 && isMember
    ? undefined
    : "nodeId";
}

function isOrigin(origin: StoreOrigin | null): boolean {
  const { restoredAtMs, parent = "", highestRevision = 0, provisionalRevision = 0 } = origin ?? {};
  const { firstRevision = 0, held = { revision: 0, authRevision: 0 } } = origin ?? {};
  const numbers = [restoredAtMs, highestRevision, provisionalRevision, firstRevision];
  numbers.push(held?.revision, held?.authRevision);
  return numbers.every(Number.isSafeInteger) && typeof parent === "string";
}

function isBootstrap(bootstrap: NodeIdentity["bootstrap"] | undefined): boolean {
  if (bootstrap?.logId?.index !== 0 || bootstrap.logId.term !== 0) return false;
  const { members, outgoingVoters, leaving } = bootstrap;
  if (!Array.isArray(members) || (outgoingVoters ?? leaving) !== undefined) return false;
  if (!members.every((member) => typeof member?.address === "string")) return false;
  try {
    // Every snapshot encodes the members, so their IDs and statuses must be valid in that encoding.
    encodeConfigurationRecord(withOutgoing(bootstrap));
  } catch (error) {
    if (error instanceof CodecError) return false;
    throw error;
  }
  return members.some(({ status }) => status === "active");
}

/** The fields stored in the file. */
type StoredIdentity = Omit<NodeIdentity, "joinedAt"> & {
  readonly format: number;
  readonly joinedAt?: LogIndex;
};

/** Restores `outgoingVoters`, which JSON omits when it is `undefined`. */
function withOutgoing(bootstrap: NodeIdentity["bootstrap"]): NodeIdentity["bootstrap"] {
  return { ...bootstrap, outgoingVoters: bootstrap.outgoingVoters ?? undefined };
}

/** Enough for thousands of members. A larger file cannot be a valid identity. */
const identityBytesMax = 1024 * 1024;

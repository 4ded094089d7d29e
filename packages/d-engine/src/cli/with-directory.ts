import { stat } from "node:fs/promises";
import { join, resolve } from "node:path";
import { EngineError, isEngineError } from "@d-engine/core";
import {
  type GuestDirectory,
  IDENTITY_NAME,
  isMissing,
  openGuestDirectory,
  storageError,
} from "@d-engine/server/internal";
import { HostElection } from "../shared/host-election.js";

/**
 * Runs `use` with the endpoint of the engine that has a data directory open. If there is none, this process
 * hosts a temporary one, which yields as soon as an engine starts. `lost` aborts if the directory is
 * deleted or moved meanwhile.
 */
export async function withDirectory<Result>(
  dataDir: string,
  use: (endpoint: string, lost: AbortSignal) => Promise<Result>,
): Promise<Result> {
  // Keeps the endpoint valid for a client that outlives the place.
  const directory = await openStoreDirectory(dataDir);
  const lost = new AbortController();
  let place: HostElection | undefined;
  try {
    place = await HostElection.open({ dataDir, isTemporary: true });
    void place.closed.then((error) => error && lost.abort(error));
    return await use(directory.link.endpoint, lost.signal);
  } catch (error) {
    throw place === undefined ? error : explained(error, place, dataDir);
  } finally {
    await place?.close();
    directory.close();
  }
}

/** Pins a directory that holds a store, without opening the store. The caller closes it. */
export async function openStoreDirectory(dataDir: string): Promise<GuestDirectory> {
  const identity = join(dataDir, IDENTITY_NAME);
  const found = await stat(identity).catch((error: unknown) => {
    if (!isMissing(error)) throw storageError("reading", identity, error);
  });
  const directory = found && (await openGuestDirectory(resolve(dataDir)));
  if (directory) return directory;
  const advice = `start an engine on it first: d-engine start --data-dir ${dataDir}`;
  throw new EngineError("INVALID_REQUEST", `there is no data in ${dataDir}; ${advice}`);
}

/** Replaces a timeout by its cause, where the directory shows one. */
function explained(error: unknown, place: HostElection, dataDir: string): unknown {
  if (!isEngineError(error)) return error;
  const { code, outcome } = error;
  if (place.isLost() || place.failure !== undefined) {
    const failure = place.failure ?? error;
    // A lost lock and an unknown outcome have exit codes of their own.
    const keepsCode = code === "LOCK_LOST" || outcome === "unknown";
    return keepsCode ? new EngineError(code, failure.message, { cause: error, outcome }) : failure;
  }
  const hasNoLeader = code === "CLUSTER_UNAVAILABLE" || code === "CONNECTION_TIMEOUT";
  if (!hasNoLeader || place.engine === undefined || place.engine.isLeader) return error;
  const message =
    `${dataDir} belongs to a member of a cluster, and its node is not running: start the node, or ` +
    "reach the other members with --endpoints";
  return new EngineError(code, message, { cause: error, outcome });
}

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
import { RESCUE_ADVICE } from "./rescue-advice.js";

/**
 * Runs `use` with the endpoint of the engine that has the data directory open. If there is none,
 * this process hosts a temporary engine, which yields as soon as another one starts. `lost` aborts
 * if the directory is deleted or moved.
 */
export async function withDirectory<Result>(
  dataDir: string,
  use: (endpoint: string, lost: AbortSignal, directory: GuestDirectory) => Promise<Result>,
): Promise<Result> {
  // Use a separate handle, because the client may outlive the `HostElection`.
  const directory = await openStoreDirectory(dataDir);
  const lost = new AbortController();
  let election: HostElection | undefined;
  try {
    election = await HostElection.open({ dataDir, isTemporary: true });
    void election.closed.then((error) => error && lost.abort(error));
    return await use(directory.link.endpoint, lost.signal, directory);
  } catch (error) {
    throw election === undefined ? error : withRootCause(error, election, dataDir);
  } finally {
    await election?.close();
    directory.close();
  }
}

/** Opens a store's directory without opening the store. The caller must close the handle. */
export async function openStoreDirectory(dataDir: string): Promise<GuestDirectory> {
  const identity = join(dataDir, IDENTITY_NAME);
  const found = await stat(identity).catch((error: unknown) => {
    if (!isMissing(error)) throw storageError("reading", identity, error);
  });
  const directory = found && (await openGuestDirectory(resolve(dataDir)));
  if (directory) return directory;
  const advice = `start an engine on it first: d-engine start --data-dir ${dataDir}`;
  throw new EngineError("INVALID_REQUEST", `no data found in ${dataDir}; ${advice}`);
}

/** Replaces a timeout with its underlying cause, if the directory's state reveals one. */
function withRootCause(error: unknown, election: HostElection, dataDir: string): unknown {
  if (!isEngineError(error)) return error;
  const { code, outcome } = error;
  if (election.isLost() || election.failure !== undefined) {
    const failure = election.failure ?? error;
    // A lost lock and an unknown outcome have their own exit codes.
    const keepsCode = code === "LOCK_LOST" || outcome === "unknown";
    return keepsCode ? new EngineError(code, failure.message, { cause: error, outcome }) : failure;
  }
  const hasNoLeader = code === "CLUSTER_UNAVAILABLE" || code === "CONNECTION_TIMEOUT";
  if (!hasNoLeader || election.engine === undefined || election.engine.isLeader) return error;
  const message =
    `${dataDir} belongs to a cluster member whose node is not running: start the node, or ` +
    `connect to the other members with --endpoints; ${RESCUE_ADVICE}`;
  return new EngineError(code, message, { cause: error, outcome });
}

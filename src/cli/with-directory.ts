import { stat } from "node:fs/promises";
import { join, resolve } from "node:path";
import { EngineError, isEngineError } from "../base/errors.ts";
import { HostElection } from "../host/shared/host-election.ts";
import { type GuestDirectory, openGuestDirectory } from "../member/server/local/guest-directory.ts";
import { IDENTITY_NAME } from "../store/storage/directory/identity-file.ts";
import { isMissing, storageError } from "../store/storage/storage-errors.ts";
import { RESCUE_ADVICE } from "./rescue-advice.ts";

export interface OpenedDirectory {
  readonly directory: GuestDirectory;
  /** Makes an error name the host instead of its socket. Errors that `use` throws are explained too. */
  readonly explain: (error: unknown) => unknown;
}

/**
 * Runs `use` with the endpoint of the engine that has the data directory open. If there is none,
 * this process hosts a temporary engine, which yields as soon as another one starts. `lost` aborts
 * if the directory is deleted or moved. `settings` apply only to the temporary engine.
 */
export async function withDirectory<Result>(
  dataDir: string,
  use: (endpoint: string, lost: AbortSignal, opened: OpenedDirectory) => Promise<Result>,
  settings: { readonly cacheBytes?: number } = {},
): Promise<Result> {
  // Use a separate handle, because the client may outlive the `HostElection`.
  const directory = await openStoreDirectory(dataDir);
  const lost = new AbortController();
  const { endpoint } = directory.link;
  let election: HostElection | undefined;
  const explain = (error: unknown): unknown =>
    election !== undefined && isEngineError(error)
      ? withRootCause(election.explain(error, endpoint), election, dataDir)
      : error;
  try {
    election = await HostElection.open({ ...settings, dataDir, isTemporary: true });
    void election.closed.then((error) => error && lost.abort(error));
    return await use(endpoint, lost.signal, { directory, explain });
  } catch (error) {
    throw explain(error);
  } finally {
    await election?.close();
    directory.close();
  }
}

/**
 * Opens a store's directory without opening the store. The caller must close the handle.
 *
 * @param howToCreate Ends the error for a directory without a store.
 */
export async function openStoreDirectory(
  dataDir: string,
  howToCreate = `and start your application first, or d-engine start --data-dir ${dataDir}`,
): Promise<GuestDirectory> {
  const identity = join(dataDir, IDENTITY_NAME);
  const found = await stat(identity).catch((error: unknown) => {
    if (!isMissing(error)) throw storageError("reading", identity, error);
  });
  const directory = found && (await openGuestDirectory(resolve(dataDir)));
  if (directory) return directory;
  const advice = `check the path, ${howToCreate}`;
  throw new EngineError("INVALID_REQUEST", `no data found in ${dataDir}; ${advice}`);
}

/** Replaces a timeout with its underlying cause, if the directory's state reveals one. */
function withRootCause(error: EngineError, election: HostElection, dataDir: string): EngineError {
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

/** Keeps a guest's cluster settings from being ignored, although only the host's are in force. */
import type { ClusterMembers } from "@d-engine/client";
import { isEngineError } from "@d-engine/core";
import { nodeClock } from "@d-engine/server";
import { checkGuestJoin, type EngineStatus } from "@d-engine/server/internal";
import { nodeSettingsOf } from "../embedded-engine.js";
import { engineSettingsOf } from "./engine-settings.js";
import type { HostElection } from "./host-election.js";
import type { HostStatus } from "./host-status.js";

/** Each handover pauses all processes, so one that keeps failing to host stops asking. */
const requestsMax = 3;
/** A start waits this long for a handover, which then continues in the background. */
const handoverMs = 30_000;

/**
 * For a process that would listen: refuses a store that does not fit its settings, and replaces a
 * host that does not listen, now and after each takeover.
 */
export async function applyClusterSettings(
  election: HostElection,
  status: HostStatus,
  clock = nodeClock,
): Promise<void> {
  if (election.engine === undefined) await checkStore(election, status);
  if (election.config.mayHost === false) return;
  await new Promise<void>((resolve, reject) => {
    const timer = clock.setTimer(handoverMs, () => {
      warnOffline(election);
      resolve();
    });
    replaceOfflineHosts(election, status, (error) => {
      timer.cancel();
      if (error === undefined) resolve();
      else reject(error);
    });
  });
}

async function checkStore(election: HostElection, status: HostStatus): Promise<void> {
  const { config, directory, dataDir: path } = election;
  if (config.join === undefined && config.initialCluster === undefined) return;
  const identity = await directory?.identity();
  // If the host cannot say, this process makes the checks when it takes over.
  const listed = await status.control({ method: "admin.members", args: [] }).catch(() => undefined);
  if (identity === undefined || listed === undefined) return;
  const { members } = listed as ClusterMembers;
  const hasChanged = status.current.membership.committedIndex > 0;
  const { settings } = nodeSettingsOf(engineSettingsOf(config));
  await checkGuestJoin({ path, identity, members, hasChanged }, settings, hostName(election));
}

/** Calls `onOutcome` whenever a host listens or stays, or this process has failed to take over. */
function replaceOfflineHosts(
  election: HostElection,
  status: HostStatus,
  onOutcome: (error?: unknown) => void,
): void {
  let requests = 0;
  let reviewed: EngineStatus | undefined;
  let hasWarned = false;
  const review = async (): Promise<void> => {
    if (status.ended) return onOutcome(election.closedError);
    if (status.current === reviewed) return;
    reviewed = status.current;
    if (reviewed.address !== undefined) {
      [requests, hasWarned] = [0, false];
      return onOutcome();
    }
    if (election.hostingError !== undefined) {
      onOutcome(election.hostingError);
      // A start that has just failed closes the election, and must not ask again.
      await new Promise<void>((resolve) => nodeClock.defer(resolve));
    }
    if (requests < requestsMax) {
      requests += 1;
      if (await askForHandover(status)) return;
      requests -= 1;
    }
    if (!hasWarned) warnOffline(election);
    hasWarned = true;
    onOutcome();
  };
  status.subscribe(() => void review());
  void review();
}

/** Resolves to false if the host stays. Without a response, it may be leaving. */
function askForHandover(status: HostStatus): Promise<boolean> {
  return status.control({ method: "handOver", args: [] }).then(
    (isLeaving) => isLeaving === true,
    (error: unknown) => !isEngineError(error, "UNIMPLEMENTED"),
  );
}

function warnOffline(election: HostElection): void {
  const message = `other machines cannot reach ${election.dataDir} until ${hostName(election)} stops, because it was started without listen`;
  if (election.config.logger !== undefined) election.logger.warn(message);
  else process.emitWarning(`d-engine: ${message}`, { code: "D_ENGINE_NOT_LISTENING" });
}

function hostName({ host }: HostElection): string {
  return host.current === undefined ? "another process" : `process ${host.current.pid}`;
}

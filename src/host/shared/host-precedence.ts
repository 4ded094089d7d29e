/** Makes a process the host if it would listen or take backups, and the host does not. */
import { sleep } from "../../base/timing/sleep.ts";
import type { EngineStatus, HostDuty } from "../../member/server/control/control-calls.ts";
import { nodeClock } from "../../store/storage/node/node-clock.ts";
import { withEtcdDefaults } from "../etcd-limits.ts";
import { hashSettings } from "../host-settings.ts";
import type { HostElection } from "./host-election.ts";
import type { HostStatus } from "./host-status.ts";

/** Each handover pauses all processes, so one that keeps failing to host stops asking. */
const requestsMax = 3;
/** A host that has not responded to a request, and has not left by then, is asked again. */
const askAgainMs = 1_000;
/** A start waits this long for a handover, which then continues in the background. */
const handoverMs = 30_000;

/** Replaces a host that lacks a duty of this process, now and after each takeover (rule: host-settings). */
export function claimPrecedence(
  election: HostElection,
  status: HostStatus,
  clock = nodeClock,
): Promise<void> {
  return new Promise<void>((resolve, reject) => {
    const timer = clock.setTimer(handoverMs, () => {
      if (missingDuty(election, status.current) === "listen") warnOffline(election);
      resolve();
    });
    replaceHosts(election, status, (error) => {
      timer.cancel();
      if (error === undefined) resolve();
      else reject(error);
    });
  });
}

/** Returns the reason why this process should replace `host`, if there is one. */
function missingDuty(election: HostElection, host: EngineStatus): HostDuty | undefined {
  if (election.listens && host.address === undefined) return "listen";
  if (!election.backsUp || host.hasBackups) return undefined;
  if (host.address === undefined) return "backups";
  if (!election.listens) return undefined;
  // Other machines depend on the address and the TLS settings of a host that listens.
  const own = hashSettings(withEtcdDefaults(election.config));
  const changesNothing = Object.entries(host.settings).every(([name, hash]) => own[name] === hash);
  return changesNothing ? "backups" : undefined;
}

/** Calls `onOutcome` whenever a host is fit or stays, or this process has failed to take over. */
function replaceHosts(
  election: HostElection,
  status: HostStatus,
  onOutcome: (error?: unknown) => void,
): void {
  let requests = 0;
  let reviewed: EngineStatus | undefined;
  let hasWarned = false;
  const left = new AbortController();
  const review = async (): Promise<void> => {
    if (status.ended) {
      // A request that is being retried would keep the process alive.
      left.abort();
      return onOutcome(election.closedError);
    }
    if (status.current === reviewed) return;
    reviewed = status.current;
    const duty = missingDuty(election, reviewed);
    if (duty === undefined) {
      [requests, hasWarned] = [0, false];
      return onOutcome();
    }
    if (election.hostingError !== undefined) {
      // Missing backups do not fail a start. `checkHealth` reports them.
      onOutcome(duty === "listen" ? election.hostingError : undefined);
      // A start that has just failed closes the election, and must not ask again.
      await new Promise<void>((resolve) => nodeClock.defer(resolve));
    }
    const host = reviewed;
    while (requests < requestsMax) {
      requests += 1;
      const response = await askForHandover(status, duty, left.signal);
      if (response === "leaves") return;
      if (response === "stays") {
        requests -= 1;
        break;
      }
      await sleep(nodeClock, askAgainMs, { ref: false });
      if (status.current !== host || status.ended) return;
    }
    if (duty === "listen" && !hasWarned) {
      warnOffline(election);
      hasWarned = true;
    }
    onOutcome();
  };
  status.subscribe(() => void review());
  void review();
}

function askForHandover(
  status: HostStatus,
  duty: HostDuty,
  signal: AbortSignal,
): Promise<"leaves" | "stays" | "unknown"> {
  return status.control({ method: "handOver", args: [duty] }, signal).then(
    (isLeaving) => (isLeaving === true ? "leaves" : "stays"),
    () => "unknown",
  );
}

function warnOffline(election: HostElection): void {
  const message = `other machines cannot reach ${election.dataDir} until ${hostName(election)} stops, because it was started without listen`;
  if (election.config.logger !== undefined) election.logger.warn(message);
  else process.emitWarning(`d-engine: ${message}`, { code: "D_ENGINE_NOT_LISTENING" });
}

export function hostName({ host }: HostElection): string {
  return host.current === undefined ? "another process" : `process ${host.current.pid}`;
}

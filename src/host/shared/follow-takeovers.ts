import { followStartup } from "../../member/server/local/startup-marker.ts";
import { HOST_SOCKET_NAME as localPortName } from "../../store/storage/node/held-lock.ts";
import { nodeClock } from "../../store/storage/node/node-clock.ts";
import { isMissing } from "../../store/storage/storage-errors.ts";
import type { HostElection } from "./host-election.ts";
import { HostProbe } from "./host-probe.ts";
import { findSuccessor } from "./successor.ts";
import { Takeover } from "./takeover.ts";

/**
 * Follows each takeover of the election's directory. Leases get the time for which the next host
 * loads the store if `isTimeStopped` (rule: takeover-pause).
 */
export function followTakeovers(election: HostElection, isTimeStopped: () => boolean): Takeover {
  const { host, logger, dataDir } = election;
  const directory = election.directory!;
  const { lockDirectory, system } = directory;
  const isServed = async (): Promise<boolean> => {
    try {
      await system.files.lstat(`${lockDirectory}/${localPortName}`);
    } catch (error) {
      if (isMissing(error)) return host.ended || election.engine !== undefined;
    }
    return host.ended || host.isPresent;
  };
  const setup = { clock: nodeClock, logger, dataDir, isServed };
  const left = new AbortController();
  const probe = HostProbe.of(directory, left.signal);
  const takeover = new Takeover({ ...setup, findSuccessor: () => findSuccessor(directory, probe) });
  let startup: AbortController | undefined;
  const onChange = (): void => {
    // Only the flag has changed, not the host.
    if (host.current?.isSilent) return;
    startup?.abort();
    if (host.ended) left.abort();
    if (host.isPresent || host.ended) {
      takeover.end();
      return;
    }
    takeover.begin();
    startup = new AbortController();
    void followStartup(lockDirectory, system, startup.signal, (fromMs, toMs) => {
      takeover.progressed();
      if (isTimeStopped()) election.extendLeases(fromMs, toMs);
    });
  };
  host.subscribe(onChange);
  onChange();
  return takeover;
}

import type { Timer } from "../../base/ports/clock.ts";
import { nodeClock } from "../../store/storage/node/node-clock.ts";
import type { HostElection } from "./host-election.ts";
import { type HostStatus, isAlone } from "./host-status.ts";

/** No ordinary election takes this long. */
const leaderlessMsMax = 5_000;

/** Keeps the election informed of whether its member has a leader. The first one may take any time. */
export function followLeader(election: HostElection, status: HostStatus): void {
  const lacksLeader = (): boolean =>
    status.current.leader === undefined && (election.hostsMember || !isAlone(status.current));
  election.lacksLeader = lacksLeader;
  let hasHadLeader = status.current.leader !== undefined;
  let timer: Timer | undefined;
  status.subscribe(() => {
    hasHadLeader ||= status.current.leader !== undefined;
    if (hasHadLeader && lacksLeader() && !status.ended) {
      timer ??= nodeClock.setTimer(leaderlessMsMax, () => {
        election.lacksMajority = true;
      });
      return;
    }
    timer?.cancel();
    timer = undefined;
    election.lacksMajority = false;
  });
}

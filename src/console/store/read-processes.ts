import { processLabel, processOf } from "../../coordination/ownership/process-label.ts";
import { listSharers } from "../../member/server/local/sharers.ts";
import type { LocalSystem } from "../../store/storage/node/local-system.ts";
import { awaitHolderResponse, lockHolder } from "../../store/storage/node/lock-holder.ts";
import type { ProcessEntry, ProcessesAnswer, SharerEntry } from "../api-types.ts";

const processesMax = 1_000;
/** How long the host has to respond on its lock socket. */
const silentAfterMs = 1_000;

export interface LockDirectory {
  readonly lockDirectory: string;
  readonly system: LocalSystem;
}

/** Lists the host and the guests of a data directory. Needs no response from any of them. */
export async function readProcesses({
  lockDirectory,
  system,
}: LockDirectory): Promise<ProcessesAnswer> {
  const holder = await lockHolder(lockDirectory, system);
  const sharers = await listSharers(lockDirectory, system, processesMax + 1);
  const named = sharers.slice(0, processesMax).map(({ label }) => processOf(label ?? "") ?? null);
  named.sort((a, b) => (a?.pid ?? 0) - (b?.pid ?? 0));
  const more = sharers.length > processesMax;
  if (holder === undefined) return { host: null, guests: named.map(sharerOf), more };
  const { machine, pid, program, sinceMs } = holder;
  // Only a `SharedEngine` is among the sharers. Other engines have just the holder's record.
  const recorded = { machine, pid, name: program };
  const host = named.find((one) => isSame(one, recorded)) ?? recorded;
  return {
    host: { ...sharerOf(host), since: sinceMs, silent: await isSilent({ lockDirectory, system }) },
    guests: named.filter((one) => !isSame(one, recorded)).map(sharerOf),
    more,
  };
}

async function isSilent({ lockDirectory, system }: LockDirectory): Promise<boolean> {
  const waiting = new AbortController();
  const timer = system.clock.setTimer(silentAfterMs, () => waiting.abort());
  // The probe itself does not keep the process alive.
  const hold = system.clock.keepProcess?.();
  try {
    await awaitHolderResponse(lockDirectory, waiting.signal, system);
    return waiting.signal.aborted;
  } finally {
    timer.cancel();
    hold?.cancel();
  }
}

function sharerOf(process: ProcessEntry | null): SharerEntry {
  const own = processOf(processLabel());
  return { process, self: process !== null && isSame(own, process) };
}

/** Containers that share a volume may use the same pid. A label shortens a long machine name. */
function isSame(labeled: ProcessEntry | null | undefined, other: ProcessEntry): boolean {
  return labeled?.pid === other.pid && other.machine.startsWith(labeled.machine);
}

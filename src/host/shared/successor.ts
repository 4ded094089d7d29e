import { processOf } from "../../coordination/ownership/process-label.ts";
import type { GuestDirectory } from "../../member/server/local/guest-directory.ts";
import { listSharers } from "../../member/server/local/sharers.ts";
import { isSuspended } from "../../member/server/local/suspended.ts";
import { livingHolder } from "../../store/storage/node/lock-holder.ts";
import type { HostProbe } from "./host-probe.ts";

/** A living process that is becoming the host. */
export interface Successor {
  readonly pid: number;
  readonly program: string;
  /** When it locked the directory, if it has. Together with `pid`, this identifies an attempt. */
  readonly sinceMs?: number;
  /** For how long it has not responded. It cannot be asked until it has locked the directory. */
  readonly silentMs: number;
  readonly isSuspended: boolean;
}

/** The duties that a process would have as the host. */
export interface HostDuties {
  readonly listens?: boolean;
  readonly backsUp?: boolean;
}

/** Whether the directory is free, and a process that takes precedence has promised to take it over. */
export async function awaitsBetterHost(
  { lockDirectory, system }: GuestDirectory,
  own: HostDuties,
): Promise<boolean> {
  if ((await livingHolder(lockDirectory, system)) !== undefined) return false;
  const found = await listSharers(lockDirectory, system, 1, (one) => {
    return one.isCandidate && precedenceOf(one) > precedenceOf(own);
  });
  return found.length > 0;
}

/** Listening comes first, because a cluster cannot work without it. */
function precedenceOf({ listens, backsUp }: HostDuties): number {
  return (listens ? 2 : 0) + (backsUp ? 1 : 0);
}

/** Returns the process that has locked the directory, or else one that has promised to try. */
export async function findSuccessor(
  { lockDirectory, system }: GuestDirectory,
  probe?: HostProbe,
): Promise<Successor | undefined> {
  const holder = await livingHolder(lockDirectory, system);
  if (holder !== undefined)
    return {
      ...holder,
      silentMs: probe?.poll() ?? 0,
      isSuspended: await isSuspended(holder.pid, system),
    };
  const [candidate] = await listSharers(lockDirectory, system, 1, (one) => one.isCandidate);
  const process = processOf(candidate?.label ?? "");
  if (process === undefined) return undefined;
  return {
    pid: process.pid,
    program: process.name,
    silentMs: Number.POSITIVE_INFINITY,
    isSuspended: await isSuspended(process.pid, system),
  };
}

import { readlinkSync } from "node:fs";
import { bestEffort } from "../../../store/storage/node/at-exit.ts";
import { type LocalSystem, platformOf } from "../../../store/storage/node/local-system.ts";
import type { GuestDirectory } from "./guest-directory.ts";

/**
 * Whether a signal such as SIGSTOP or Ctrl-Z has stopped a process. Only Linux shows that. For a pid
 * from another container the result may be wrong, so it must decide only how long to wait.
 */
export async function isSuspended(pid: number, system: LocalSystem): Promise<boolean> {
  if (!platformOf(system).hasProc) return false;
  // The process may have exited, or be hidden from this user.
  const stat = await system.files.readFile(`/proc/${pid}/stat`, "utf8").catch(() => "");
  // The state follows the program's name, which may itself contain parentheses.
  return stat.startsWith(") T", stat.lastIndexOf(")"));
}

/** Like `isSuspended`. If the holder's `pid` is unknown, any process that has the directory open counts. */
export async function isHolderSuspended(
  { ref, system }: Pick<GuestDirectory, "ref" | "system">,
  pid: number | undefined,
): Promise<boolean> {
  if (pid !== undefined) return await isSuspended(pid, system);
  const list = (path: string): Promise<string[]> => system.files.readdir(path).catch(() => []);
  let isFound = false;
  for (const name of await list("/proc")) {
    if (!/^\d+$/.test(name) || !(await isSuspended(Number(name), system))) continue;
    for (const fd of await list(`/proc/${name}/fd`)) {
      bestEffort(() => {
        isFound ||= readlinkSync(`/proc/${name}/fd/${fd}`) === ref.realPath;
      });
    }
  }
  return isFound;
}

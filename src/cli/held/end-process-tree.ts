import { spawn } from "node:child_process";
import { join } from "node:path";
import { errnoOf } from "../../base/errno.ts";

export interface TreeRoot {
  readonly pid: number;
  /** A time just before the root was started, in milliseconds since the epoch. */
  readonly startedMs: number;
  readonly isRunning: boolean;
}

const toolMsMax = 15_000;

/**
 * Ends the descendants of a process on Windows, and possibly the process itself. `taskkill` finds
 * them only through a running root, so otherwise they are looked up by their parents' pids.
 */
export async function endProcessTree({ pid, startedMs, isRunning }: TreeRoot): Promise<void> {
  const taskkill = ["/pid", String(pid), "/t", "/f"];
  if (isRunning && (await outputOf("taskkill.exe", taskkill)) !== undefined) return;
  for (const descendant of descendantsOf(pid, await processTable(startedMs))) {
    try {
      process.kill(descendant, "SIGKILL");
    } catch (error) {
      // The process has exited, or belongs to another user.
      if (errnoOf(error) === undefined) throw error;
    }
  }
}

/** Lists parents before their children. `table` has a parent's and a child's pid on each line. */
export function descendantsOf(root: number, table: string): number[] {
  const rows = [...table.matchAll(/^ *(\d+) +(\d+)\s*$/gm)];
  const tree = new Set([root]);
  for (const member of tree) {
    for (const [, parent, pid] of rows) if (Number(parent) === member) tree.add(Number(pid));
  }
  return [...tree].slice(1);
}

/**
 * Windows reuses pids, and an orphan keeps naming its dead parent. So the table must leave out the
 * processes that are older than the root.
 */
async function processTable(startedMs: number): Promise<string> {
  const query =
    "Get-CimInstance Win32_Process | " +
    `Where-Object CreationDate -ge ([datetime]'${new Date(startedMs).toISOString()}') | ` +
    "Format-Table ParentProcessId,ProcessId";
  const args = ["-NoProfile", "-NonInteractive", "-Command", query];
  const table = await outputOf("WindowsPowerShell/v1.0/powershell.exe", args);
  if (table !== "") return table ?? "";
  // PowerShell would at least list itself. Wine has only a stub of it, and records no start times.
  return (await outputOf("wbem/wmic.exe", ["process", "get", "ParentProcessId,ProcessId"])) ?? "";
}

/** Runs a program of Windows. Resolves to its output, or to `undefined` if it fails. */
function outputOf(program: string, args: readonly string[]): Promise<string | undefined> {
  const file = join(process.env.SystemRoot ?? "C:\\Windows", "System32", program);
  return new Promise((resolve) => {
    const child = spawn(file, args, { stdio: ["ignore", "pipe", "ignore"], windowsHide: true });
    let output = "";
    const finish = (): void => {
      clearTimeout(timer);
      child.kill();
      child.stdout.destroy();
      // Some programs write UTF-16.
      resolve(child.exitCode === 0 ? output.replaceAll("\0", "") : undefined);
    };
    let timer = setTimeout(finish, toolMsMax);
    child.stdout.setEncoding("latin1").on("data", (text: string) => {
      output += text;
    });
    child.on("error", finish).on("close", finish);
    // A service that the program has started may keep the pipe open.
    child.on("exit", () => {
      clearTimeout(timer);
      timer = setTimeout(finish, 500);
    });
  });
}

import { spawn } from "node:child_process";

/** Kills a process group if this process dies first, even by SIGKILL. */
export interface GroupGuard {
  watch(groupId: number): void;
  /** Dismisses the guard after the group has exited. */
  release(): void;
}

/** Reads the group ID, then kills the group if the pipe closes before a second line arrives. */
const SCRIPT = `read -r id || exit
read -r _ && exit
kill -s TERM -- "-$id"
sleep 3
kill -s KILL -- "-$id"`;

/**
 * Start the guard before the group, to minimize the time during which the group is unguarded. On a
 * machine without a shell, the guard does nothing.
 */
export function startGuard(): GroupGuard {
  const shell = spawn("/bin/sh", ["-c", SCRIPT], {
    stdio: ["pipe", "ignore", "ignore"],
    // Keep terminal signals away from the guard.
    detached: true,
  });
  shell.on("error", () => undefined);
  shell.stdin.on("error", () => undefined);
  shell.unref();
  return {
    watch: (groupId) => void shell.stdin.write(`${groupId}\n`),
    release: () => void shell.stdin.end("ended\n"),
  };
}

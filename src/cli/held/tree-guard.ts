import { text } from "node:stream/consumers";
import { endProcessTree } from "./end-process-tree.ts";

/*
 * When `d-engine lock` is killed, Windows ends its command but not that command's descendants. This
 * program does. It reads the command's pid and start time from stdin, and acts if the pipe closes
 * before a second line arrives.
 */
void text(process.stdin).then(async (input) => {
  const [, pid, startedMs] = /^(\d+) (\d+)\n$/.exec(input) ?? [];
  if (pid === undefined) return;
  await endProcessTree({ pid: Number(pid), startedMs: Number(startedMs), isRunning: false });
});

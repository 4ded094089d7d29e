import { EngineError } from "../base/errors.ts";
import { runScheduleNow } from "../coordination/schedule/run-schedule-now.ts";
import type { CliIo } from "./cli-io.ts";
import { EXIT, type ExitCode } from "./exit-codes.ts";
import { visibleLine } from "./printable.ts";
import { hintAtStoredSchedules } from "./queues/stored-schedules-hint.ts";
import { type RemoteOptions, withClient } from "./remote-options.ts";
import { onStopSignal } from "./stop-signals.ts";

/** The longest wait that `runScheduleNow` accepts. */
const waitMsMax = 600_000;

/** Asks for one run of a schedule. Ctrl-C withdraws the request. */
export function runSchedule(name: string, options: RemoteOptions, io: CliIo): Promise<ExitCode> {
  const timeoutMs = Math.min(Math.ceil(options.timeout), waitMsMax);
  return withClient(options, async (client) => {
    const stop = new AbortController();
    const unlisten = onStopSignal(() => {
      stop.abort(new EngineError("CLOSED", "stopped before a process took the run"));
    });
    const { signal } = stop;
    const result = await runScheduleNow(client, name, { timeoutMs, signal }).finally(unlisten);
    if (options.json) io.out(`${JSON.stringify({ name, ...result })}\n`);
    else if (result.started) {
      const { process } = result;
      const where = process && ` in process ${process.pid} (${process.name}) on ${process.machine}`;
      io.out(`${visibleLine(`started schedule "${name}"${where ?? ""}`)}\n`);
    } else {
      io.err(`d-engine: ${result.message}`);
      if (result.reason === "notFound") await hintAtStoredSchedules(client, name, options, io);
    }
    return result.started ? EXIT.ok : EXIT.negative;
  });
}

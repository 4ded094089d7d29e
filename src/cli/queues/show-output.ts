import { EngineError, isEngineError } from "../../base/errors.ts";
import type { OutputEvent } from "../../jobs/api/output-types.ts";
import { queue } from "../../jobs/api/queue.ts";
import { outputText } from "../../jobs/worker/output/output-values.ts";
import type { CliIo } from "../cli-io.ts";
import { EXIT, type ExitCode } from "../exit-codes.ts";
import { timeCell } from "../listings/table.ts";
import { visibleLine } from "../printable.ts";
import type { RemoteOptions } from "../remote-options.ts";
import { untilStopped } from "../until-stopped.ts";
import { withQueue } from "./find-queue.ts";
import { jsonTime, notFound, print } from "./job-output.ts";

export interface ShowOutputOptions extends RemoteOptions {
  readonly follow: boolean;
  readonly after?: string;
}

/** Prints what a job has emitted, one value per line. */
export function showOutput(
  name: string,
  id: string,
  options: ShowOutputOptions,
  io: CliIo,
): Promise<ExitCode> {
  const { follow, after, json } = options;
  return withQueue(name, options, ({ client, ref }) => {
    if (ref.kind !== "jobs")
      throw new EngineError(
        "INVALID_REQUEST",
        'jobs of BullMQ have no output; "queue show" prints their logs',
      );
    return untilStopped(io, async (signal) => {
      try {
        for await (const event of queue(client, name).output(id, { after, follow, signal })) {
          print([json ? jsonLine(event) : textLine(event)], io);
          await io.flushed();
        }
        return EXIT.ok;
      } catch (error) {
        if (!isEngineError(error, "KEY_NOT_FOUND")) throw error;
        return notFound(name, `job ${JSON.stringify(id)}`, io);
      }
    });
  });
}

/** Only the line of a value starts with a time, so no value can imitate a restart. */
function textLine(event: OutputEvent): string {
  const step = event.step === undefined ? undefined : visibleLine(event.step);
  if (event.kind === "restart")
    return `-- ${step === undefined ? "the job" : `step "${step}"`} has started over`;
  if (event.kind === "dropped") {
    const why =
      event.reason === "limit" ? "the output has reached its limit" : "the store refused them";
    return `-- values are missing, because ${why}`;
  }
  const { at, value } = event;
  const text = outputText(value);
  const shown = text === undefined ? JSON.stringify(value) : visibleLine(text);
  return `${timeCell(at)}  ${step ?? "-"}  ${shown}`;
}

function jsonLine(event: OutputEvent): string {
  return JSON.stringify({ ...event, step: event.step ?? null, at: jsonTime(event.at) });
}

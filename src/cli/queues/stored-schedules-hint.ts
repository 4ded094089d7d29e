import type { EngineClient } from "@d-engine/client";
import { readSchedulingQueues } from "@d-engine/console/internal";
import { shellWord } from "@d-engine/core/internal";
import type { CliIo } from "../cli-io.js";
import { visibleLine } from "../printable.js";
import type { RemoteOptions } from "../remote-options.js";
import { commandFor } from "../space/space-output.js";

/** Points to `queue schedules` if a queue has any, after `schedules` has found nothing called `name`. */
export async function hintAtStoredSchedules(
  client: EngineClient,
  name: string,
  options: RemoteOptions,
  io: CliIo,
): Promise<void> {
  const queues = await readSchedulingQueues(client);
  const likely = queues.find((queue) => queue.name === name) ?? queues[0];
  if (likely === undefined) return;
  const command = commandFor(`queue schedules ${shellWord(likely.name)}`, options);
  io.err(visibleLine(`d-engine: this command leaves out the schedules of queues; see ${command}`));
}

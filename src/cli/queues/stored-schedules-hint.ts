import { shellWord } from "../../base/shell-word.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import { readSchedulingQueues } from "../../console/queues/queue-catalog.ts";
import type { CliIo } from "../cli-io.ts";
import { visibleLine } from "../printable.ts";
import type { RemoteOptions } from "../remote-options.ts";
import { commandFor } from "../space/space-output.ts";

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

import { isEngineError } from "../../base/errors.ts";
import type { OutputEvent } from "../../jobs/api/output-types.ts";
import { queue } from "../../jobs/api/queue.ts";
import { outputText } from "../../jobs/worker/output/output-values.ts";
import type { Fields } from "../http/read-json.ts";
import type { OutputAnswer, OutputEntry } from "../queue-types.ts";
import { charsOf, outputTail } from "../queues/output-tail.ts";
import { StoreClient } from "../store/store-client.ts";
import type { StoreContext } from "./call.ts";
import { optionalTextOf, textOf } from "./fields.ts";
import { ownQueueName } from "./queue-fields.ts";

/** One call reads this much, so that a long output does not hold up the application. */
const readMax = { entries: 50_000, chars: 2_000_000 };

/**
 * Reads a job's output on from the cursor `after`, and returns the end of what it has read. The page
 * polls, because not every console can keep a response open.
 */
export async function readJobOutput(
  fields: Fields,
  { store }: StoreContext,
): Promise<OutputAnswer> {
  await using client = new StoreClient(store);
  const jobs = queue(client, ownQueueName(fields, "output"));
  const options = { after: optionalTextOf(fields, "after"), follow: false };
  const read: OutputEntry[] = [];
  let [chars, more] = [0, false];
  try {
    for await (const event of jobs.output(textOf(fields, "id"), options)) {
      more = read.length >= readMax.entries || chars >= readMax.chars;
      if (more) break;
      const entry = entryOf(event);
      read.push(entry);
      chars += charsOf(entry);
    }
  } catch (error) {
    // The rest of the page says that the job is gone.
    if (!isEngineError(error, "KEY_NOT_FOUND")) throw error;
  }
  const entries = outputTail(read);
  return { entries, isCut: entries.length < read.length, next: read.at(-1)?.cursor, more };
}

function entryOf(event: OutputEvent): OutputEntry {
  if (event.kind !== "value") return event;
  const { value, ...place } = event;
  const text = outputText(value);
  return text !== undefined
    ? { ...place, kind: "text", text }
    : { ...place, kind: "json", text: JSON.stringify(value) };
}

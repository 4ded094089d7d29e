import type { InspectedState } from "@d-engine/jobs/internal";
import type { Fields } from "../http/read-json.js";
import { invalid } from "../http/refusal.js";
import type { QueueRef } from "../queue-types.js";
import { QUEUE_STATES } from "../queues/queue-catalog.js";
import { textOf } from "./fields.js";

/** Reads the fields `name` and `kind`, which defaults to `jobs`. */
export function queueOf(fields: Fields): QueueRef {
  const { kind = "jobs" } = fields;
  if (kind !== "jobs" && kind !== "bullmq") throw invalid("kind must be jobs or bullmq");
  return { kind, name: textOf(fields, "name") };
}

/** Reads the name of a queue for a `feature` that BullMQ lacks. */
export function ownQueueName(fields: Fields, feature: string): string {
  const { kind, name } = queueOf(fields);
  if (kind === "bullmq") throw invalid(`the jobs of BullMQ have no ${feature}`);
  return name;
}

export function stateOf(fields: Fields, { kind }: QueueRef): InspectedState {
  const states: readonly InspectedState[] = QUEUE_STATES[kind];
  const state = states.find((one) => one === fields.state);
  if (state === undefined) throw invalid(`state must be one of ${states.join(", ")}`);
  return state;
}

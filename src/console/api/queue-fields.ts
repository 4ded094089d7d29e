import type { InspectedState } from "../../jobs/inspect/queue-inspector.ts";
import type { Fields } from "../http/read-json.ts";
import { invalid } from "../http/refusal.ts";
import type { JobKind, QueueRef } from "../queue-types.ts";
import { QUEUE_STATES } from "../queues/queue-catalog.ts";
import { flagOf, optionalTextOf, textOf } from "./fields.ts";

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

/**
 * Reads which lists are wanted: that of `state`, or all. `split` makes two lists of the delayed jobs, of
 * which `only` chooses one. With `failure`, only the lists that can have failing jobs remain.
 */
export function kindsOf(fields: Fields, ref: QueueRef): JobKind[] {
  const hasFailure = optionalTextOf(fields, "failure") !== undefined;
  const { only = hasFailure ? "backoff" : undefined } = fields;
  if (only !== undefined && only !== "backoff" && only !== "planned")
    throw invalid("only must be backoff or planned");
  const all = hasFailure ? (["delayed", "failed"] as const) : QUEUE_STATES[ref.kind];
  const states = fields.state === undefined ? all : [stateOf(fields, ref)];
  const parts: JobKind["only"][] =
    only === undefined && flagOf(fields, "split") ? ["backoff", "planned"] : [only];
  return states.flatMap((state): JobKind[] =>
    state === "delayed" ? parts.map((only) => ({ state, only })) : [{ state }],
  );
}

export function stateOf(fields: Fields, { kind }: QueueRef): InspectedState {
  const states: readonly InspectedState[] = QUEUE_STATES[kind];
  const state = states.find((one) => one === fields.state);
  if (state === undefined) throw invalid(`state must be one of ${states.join(", ")}`);
  return state;
}

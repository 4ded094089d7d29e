import { breakLock } from "../../coordination/lock/break-lock.ts";
import { LOCK_KINDS } from "../../coordination/lock/list-locks.ts";
import { runScheduleNow } from "../../coordination/schedule/run-schedule-now.ts";
import type { ChangeAnswer, RunScheduleAnswer } from "../api-types.ts";
import type { Fields } from "../http/read-json.ts";
import { invalid } from "../http/refusal.ts";
import { StoreClient } from "../store/store-client.ts";
import type { StoreContext } from "./call.ts";
import { integerOf, textOf } from "./fields.ts";

/** Removes the holder with the fencing `token` that the page has shown, and never a later one. */
export async function breakShownLock(
  fields: Fields,
  { store }: StoreContext,
): Promise<ChangeAnswer> {
  const kind = LOCK_KINDS.find((one) => one === fields.kind);
  if (kind === undefined) throw invalid(`kind must be one of ${LOCK_KINDS.join(", ")}`);
  const token = integerOf(fields, "token", { min: 1, max: Number.MAX_SAFE_INTEGER });
  await using client = new StoreClient(store);
  return {
    changed: (await breakLock(client, textOf(fields, "name"), { kind, token })) !== undefined,
  };
}

/** Asks for a run of a schedule, and responds once a process has taken it or none did. */
export async function runSchedule(
  fields: Fields,
  { store }: StoreContext,
): Promise<RunScheduleAnswer> {
  await using client = new StoreClient(store);
  const result = await runScheduleNow(client, textOf(fields, "name"));
  return result.started
    ? { problem: null, process: result.process ?? null }
    : { problem: result.message, process: null };
}

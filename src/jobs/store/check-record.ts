import { InvariantViolation } from "../../base/invariant.ts";
import { EXTENDED, type JobRecord } from "./job-record.ts";

const indexes = {
  waiting: /^open\/(?:ready(?:-v2)?|standby)\//,
  delayed: /^open\/delayed(?:-v2)?\//,
  completed: /^completed(?:-v2)?\//,
  failed: /^failed(?:-v2)?\//,
} as const;

/** Asserts what every job's record must satisfy. Called before it is written, and when it is claimed. */
export function checkRecord(id: string, record: JobRecord): void {
  const broken = brokenRule(record);
  if (broken === undefined) return;
  const { state, key, attempts, attemptsMax } = record;
  const job = `${state} job ${JSON.stringify(id)} at ${key}, after ${attempts} of ${attemptsMax} attempts`;
  throw new InvariantViolation(`${job}: ${broken}`);
}

function brokenRule(record: JobRecord): string | undefined {
  const { state, key, attempts, attemptsMax, crashes = 0, hasSlot, group } = record;
  const isFinished = state === "completed" || state === "failed";
  if (!indexes[state].test(key)) return "it is in the index of another state";
  const undo = record.undo?.state ?? "declared";
  if (attempts > attemptsMax) return "it has run too often";
  // An undo has attempts of its own.
  if (undo === "declared") {
    if (crashes > attempts) return "it has run too often";
    if (!isFinished && attempts === attemptsMax) return "it is unfinished, but has no attempt left";
    const mayFailUnstarted = state === "failed" && record.deadline !== undefined;
    if (isFinished && attempts === 0 && !mayFailUnstarted) return "it has finished without running";
    if (isFinished && record.undo) return "it has finished without undoing its steps";
  } else if (undo === "running" ? isFinished : state !== "failed")
    return "its undoing contradicts its state";
  if (isFinished !== (record.finishedAt !== undefined)) return "finishedAt contradicts its state";
  if ((state === "delayed") !== (record.runAt !== undefined)) return "runAt contradicts its state";
  if (state === "failed" && record.error === undefined) return "it has no error";
  if (state !== "completed" && (record.result !== undefined || record.isResultDropped))
    return "it has a result";
  if (hasSlot && (isFinished || group === undefined)) return "it holds a slot of a group";
  if (record.waits !== undefined && state !== "delayed") return "it has waits, but is not delayed";
  const isExtended =
    (record.waits ?? record.dedupe ?? record.parent ?? record.brood ?? record.undo) !== undefined;
  if (isExtended && record.version !== EXTENDED && state !== "completed")
    return "its version hides nothing from 0.3.0";
  const isHeldBack = state === "waiting" && group !== undefined && !hasSlot;
  if (isHeldBack !== key.startsWith("open/standby/")) return "it is out of line in its group";
  return undefined;
}

import { isMap, isSet } from "node:util/types";
import { describeError, PermanentFailure } from "../api/job-errors.ts";

/**
 * Converts the result of a handler or of one of its steps. If that fails, a retry would repeat the job's
 * effects and return the same thing, so the failure is permanent.
 */
export function resultJson(
  result: unknown,
  job: { warn(message: string): void },
  step?: string,
): string | undefined {
  const what = () =>
    step === undefined ? "the handler's result" : `the result of step ${JSON.stringify(step)}`;
  let json: string | undefined;
  try {
    json = JSON.stringify(result);
  } catch (cause) {
    const message = `${what()} cannot be stored as JSON: ${describeError(cause).message}`;
    throw new PermanentFailure(message, { cause });
  }
  // Released programs return such values, so they are not refused as the data of a job is.
  const lost = json?.includes("{}") ? lostCollection(result, new Set()) : undefined;
  if (lost !== undefined)
    job.warn(
      `${what()} has lost the contents of a ${lost}, which JSON cannot hold; return [...${lost.toLowerCase()}] instead`,
    );
  return json;
}

/** Calls no getter and no `toJSON`, since `JSON.stringify` has already done so. */
function lostCollection(value: unknown, seen: Set<unknown>): "Map" | "Set" | undefined {
  if (typeof value !== "object" || value === null || "toJSON" in value || seen.has(value))
    return undefined;
  if (isMap(value) || isSet(value)) {
    if (value.size === 0) return undefined;
    return isMap(value) ? "Map" : "Set";
  }
  seen.add(value);
  for (const key of Object.keys(value)) {
    const lost = lostCollection(Object.getOwnPropertyDescriptor(value, key)?.value, seen);
    if (lost !== undefined) return lost;
  }
  return undefined;
}

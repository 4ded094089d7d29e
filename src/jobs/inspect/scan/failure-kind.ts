import { createHash } from "node:crypto";
import type { FailureGroup } from "../../api/failure-types.ts";
import type { AttemptInfo } from "../../api/inspection-types.ts";
import type { JobError } from "../../api/job-types.ts";
import { messagePattern } from "./message-pattern.ts";

/** The error for which a job has failed or backs off, and when it first and last had that error. */
export interface Failure {
  readonly error: JobError;
  readonly firstAt: number;
  readonly lastAt: number;
}

type FailureKind = Pick<FailureGroup, "key" | "step" | "name" | "code" | "pattern" | "cause">;
type Link = Pick<FailureKind, "name" | "code"> & { readonly message: string };

/** Well below the lengths at which messages are cut, so that the place of a cut splits no group. */
const charsMax = { pattern: 160, cause: 80 };

/** Returns what an error has in common with the others of its group. */
export function kindOf(error: JobError): FailureKind {
  const [{ name, code, message }, ...causes] = chainOf(error);
  const pattern = patternOf(message, charsMax.pattern);
  const root = causes.slice(0, 3).at(-1);
  const cause =
    causes.find((one) => one.code)?.code ??
    (root && (patternOf(root.message, charsMax.cause) || root.name));
  const kind = { step: error.step, name, code, pattern, cause };
  const hash = createHash("sha256").update(JSON.stringify(kind)).digest("hex");
  return { key: `f-${hash.slice(0, 12)}`, ...kind };
}

/** Returns when the run of like errors began with which `attempts` ends, if that is stored. */
export function failingSince(attempts: readonly AttemptInfo[]): number | undefined {
  const last = attempts.at(-1)?.error;
  // Earlier errors have lost the end of their stack, where the code and the causes are.
  const isAlike = ({ error }: AttemptInfo) =>
    error?.name === last?.name &&
    error?.step === last?.step &&
    (error?.message === last?.message ||
      patternOf(error!.message, charsMax.pattern) === patternOf(last!.message, charsMax.pattern));
  return attempts[attempts.map(isAlike).lastIndexOf(false) + 1]?.endedAt;
}

function patternOf(message: string, limit: number): string {
  const pattern = messagePattern(message);
  return pattern.length > limit ? `${[...pattern].slice(0, limit).join("")}…` : pattern;
}

/** Returns an error and its causes, from the lines of `describeError`. It leaves out a `StepFailedError`. */
function chainOf({ name, message, stack = "" }: JobError): [Link, ...Link[]] {
  const lines = stack.split("\n");
  const causes: Link[] = [];
  while (lines.at(-1)?.startsWith("Caused by: "))
    causes.unshift(causeOf(lines.pop()!.slice("Caused by: ".length)));
  if (name !== "StepFailedError")
    return [{ name, message, code: /^Code: (.*)/.exec(lines.at(-1) ?? "")?.[1] }, ...causes];
  // A full store keeps no stack.
  const [inner = { name: "Error", code: undefined }, ...rest] = causes;
  const own = message.replace(/^step "(?:[^"\\]|\\.)*" failed after \d+ attempts?: /, "");
  return [{ ...inner, message: own }, ...rest];
}

function causeOf(text: string): Link {
  const [title = "", name = "Error", code] = /^([^:[]+?)(?: \[(.*?)\])?(?:: |$)/.exec(text) ?? [];
  // A cause that is only a string has no title.
  const isString = title === text && code === undefined && !/^[a-z]+$/i.test(text);
  return isString
    ? { name: "Error", code, message: text }
    : { name, code, message: text.slice(title.length) };
}

import { LEAN_CHARS_MAX } from "../../../jobs/core/reserve.ts";
import type { Draft } from "../store/draft.ts";
import type { JobRecord } from "./job-record.ts";

/** What BullMQ records about a failed attempt. */
export type Failure = Pick<JobRecord, "failedReason" | "stacktrace">;

// A record that outgrew the store's limit on values could never be marked as failed.
const textCharsMax = 16 * 1024;
const stacktraceCharsMax = 128 * 1024;

/** Cuts an error's message or stack to the length that is stored. */
export function shortened(text: string, charsMax = textCharsMax): string {
  return text.length > charsMax ? `${text.slice(0, charsMax - 1)}…` : text;
}

/** Returns what is stored of a failure: only the start of its reason if the store has refused more. */
export function fitted({ attempt }: Draft, failure: Failure): Failure {
  const { failedReason } = failure;
  if (attempt.refusal === undefined || !("stacktrace" in failure)) return failure;
  return {
    failedReason: failedReason && shortened(failedReason, LEAN_CHARS_MAX),
    stacktrace: undefined,
  };
}

/** Returns the fields to store. If the stack traces are too long together, drops the oldest. */
export function failureOf(fields: Failure | undefined): Failure {
  if (fields === undefined) return {};
  const failedReason = fields.failedReason && shortened(String(fields.failedReason));
  const { stacktrace } = fields;
  if (stacktrace === undefined || stacktrace.length <= stacktraceCharsMax) {
    return { failedReason, stacktrace };
  }
  const kept: string[] = [];
  let chars = 0;
  for (const trace of (JSON.parse(stacktrace) as unknown[]).reverse()) {
    const text = JSON.stringify(shortened(String(trace)));
    chars += text.length + 1;
    if (chars > stacktraceCharsMax) break;
    kept.unshift(text);
  }
  return { failedReason, stacktrace: `[${kept.join(",")}]` };
}

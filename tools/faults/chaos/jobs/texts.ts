import type { PlannedJob } from "./plan.ts";

// Every text names its job and purpose, so that a text from elsewhere is never taken for it.

export function dataOf({ name, dataBytes }: PlannedJob): string {
  return textOf(`${name}:data`, dataBytes);
}

export function resultOf({ name, resultBytes }: PlannedJob, claim: number): string | undefined {
  return resultBytes === undefined ? undefined : textOf(`${name}:result${claim}`, resultBytes);
}

export function errorOf({ name, errorBytes }: PlannedJob): string {
  return textOf(`${name}:error`, errorBytes);
}

/** Describes a value of any size in a few words. */
export function glimpse(value: unknown): string {
  const json = JSON.stringify(value) ?? "undefined";
  return json.length <= 160 ? json : `${json.slice(0, 160)}… (${json.length} characters)`;
}

/** Returns exactly `bytes` bytes of UTF-8. Some texts have fewer characters than that. */
function textOf(label: string, bytes: number): string {
  const unit = `${label}${bytes % 3 === 0 ? "é" : ""}.`;
  const unitBytes = Buffer.byteLength(unit);
  return unit.repeat(Math.floor(bytes / unitBytes)) + "-".repeat(bytes % unitBytes);
}

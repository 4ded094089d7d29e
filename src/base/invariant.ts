/** Signals an internal bug. It must never be caught: the node that throws it halts. */
export class InvariantViolation extends Error {
  override readonly name = "InvariantViolation";
}

/** Asserts a condition, in production too, because an inconsistent node must stop serving. */
export function invariant(condition: boolean, message: string | (() => string)): asserts condition {
  if (!condition) throw new InvariantViolation(typeof message === "string" ? message : message());
}

/** Makes a `switch` exhaustive: a missing case fails to compile, and an unknown value throws. */
export function assertNever(value: never): never {
  throw new InvariantViolation(`unexpected variant ${JSON.stringify(value)}`);
}

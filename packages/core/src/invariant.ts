/** Signals an internal bug. It must never be caught: the node that throws it halts. */
export class InvariantViolation extends Error {
  override readonly name = "InvariantViolation";
}

/**
 * Asserts a condition, in production too, because a node in an inconsistent state must stop
 * serving.
 */
export function invariant(condition: boolean, message: string | (() => string)): asserts condition {
  if (!condition) throw new InvariantViolation(typeof message === "string" ? message : message());
}

/**
 * Makes a `switch` exhaustive: an unhandled union member fails to compile, and an unexpected value
 * throws.
 */
export function assertNever(value: never): never {
  throw new InvariantViolation(`unexpected variant ${JSON.stringify(value)}`);
}

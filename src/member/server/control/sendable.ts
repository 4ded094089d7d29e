import { EngineError, isEngineError } from "../../../base/errors.ts";

/** An error serialized for `postMessage`, which drops custom classes and fields. */
export interface SentError {
  readonly message: string;
  /** The extra fields of an `EngineError`. */
  readonly engine:
    | Pick<EngineError, "code" | "outcome" | "leader" | "retryAfterMs" | "oldestRevision">
    | undefined;
  readonly stack: string | undefined;
  readonly cause: SentError | undefined;
}

/**
 * Deep-copies a value for `postMessage`. Byte arrays are often views into large slabs, which would
 * otherwise be sent whole. Uncloneable values come only from invalid arguments; they are converted
 * to strings, which the engine rejects without failing the rest of the batch.
 */
export function sendable<Value>(value: Value): Value {
  return copied(value) as Value;
}

/**
 * Prepares an encoded command for `postMessage`. Small commands share write-once slabs, and sending
 * a slab once per batch is cheaper than sending one array per command.
 */
export function sendableCommand(command: Uint8Array): Uint8Array {
  return command.buffer.byteLength <= sharedBytesMax ? command : new Uint8Array(command);
}

const sharedBytesMax = 8 * 1024;

function copied(value: unknown): unknown {
  if (value instanceof Uint8Array) return new Uint8Array(value);
  if (Array.isArray(value)) return value.map(copied);
  if (typeof value === "function" || typeof value === "symbol") return String(value);
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, copied(field)]));
}

export function sentError(error: unknown): SentError {
  if (!(error instanceof Error)) {
    return { message: String(error), engine: undefined, stack: undefined, cause: undefined };
  }
  const { message, stack, cause } = error;
  return {
    message,
    engine: isEngineError(error) ? engineFields(error) : undefined,
    stack,
    cause: cause === undefined ? undefined : sentError(cause),
  };
}

function engineFields(error: EngineError): NonNullable<SentError["engine"]> {
  const { code, outcome, leader, retryAfterMs, oldestRevision } = error;
  return { code, outcome, leader, retryAfterMs, oldestRevision };
}

export function receivedError({ message, engine, stack, cause }: SentError): Error {
  const options = cause === undefined ? {} : { cause: receivedError(cause) };
  if (engine !== undefined) return new EngineError(engine.code, message, { ...engine, ...options });
  const error = new Error(message, options);
  // If the error is a bug, the useful stack trace is the one from the other thread.
  if (stack !== undefined) error.stack = stack;
  return error;
}

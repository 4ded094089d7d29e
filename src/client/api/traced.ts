import { EngineError, isEngineError } from "../../base/errors.ts";

/*
 * An error that is created in a timer or socket callback has no frame of the caller. Capturing a
 * stack at each call would cost more than a put. Instead, the stack is captured again when the call
 * fails, from a promise reaction: there V8 adds a frame for each function that awaits the call.
 */

/** The original frames of each error that has been given a caller's frames. */
const origins = new WeakMap<Error, readonly string[]>();

/** Adds the functions that await `call` to the stack of its error. @internal */
export function traced<T>(
  call: Promise<T>,
  options?: { readonly signal?: AbortSignal | undefined },
): Promise<T> {
  const signal = options?.signal;
  if (signal === undefined) return call.then(undefined, rethrow);
  return call.then(undefined, (error: unknown) => {
    throw tracedError(error, signal);
  });
}

/** Does what `traced` does, in the `catch` of an async function, where it needs no promise. @internal */
export function tracedError(error: unknown, signal: AbortSignal | undefined): unknown {
  // An abort reason belongs to the caller, who may compare it by identity.
  return signal !== undefined && error === signal.reason ? error : withCaller(error);
}

/**
 * Returns a promise that rejects with `error`, for use as the result of a pending promise. Unlike
 * `traced`, it costs calls that succeed nothing.
 * @internal
 */
export function tracedFailure(error: unknown, signal: AbortSignal | undefined): Promise<never> {
  // Fail a few microtasks later, when the pending promise has been chained to this one.
  const failure = Promise.resolve().then(() => Promise.reject(error));
  return traced(failure, { signal });
}

function rethrow(error: unknown): never {
  throw withCaller(error);
}

/**
 * Returns `error` with the current callers at the top of its stack, including those that await.
 * The engine may fail many calls with one error, so all but the first get a copy.
 * @internal
 */
export function withCaller(error: unknown): unknown {
  if (!isEngineError(error)) return error;
  const origin = origins.get(error);
  if (origin === undefined) return restacked(error);
  const copy = copyOf(error);
  origins.set(copy, origin);
  return restacked(copy);
}

/** Like `withCaller`, but never copies. For an error that is also an abort reason. @internal */
export function restacked<Thrown>(error: Thrown): Thrown {
  if (!isEngineError(error)) return error;
  const origin = origins.get(error) ?? framesOf(error.stack);
  origins.set(error, origin);
  const trace: { stack?: string } = {};
  // The engine's own frames must not push the caller's past the limit.
  const limit = Error.stackTraceLimit;
  Reflect.set(Error, "stackTraceLimit", limit + ownFramesMax);
  Error.captureStackTrace(trace, restacked);
  Reflect.set(Error, "stackTraceLimit", limit);
  const callers = framesOf(trace.stack).filter((frame) => !ownFrame.test(frame));
  error.stack = [`${error.name}: ${error.message}`, ...new Set([...callers, ...origin])].join("\n");
  return error;
}

const ownFramesMax = 10;
const ownFrame =
  /^ +at (?:withCaller|tracedError|rethrow|(?:process\.)?processTicksAndRejections) /;

function framesOf(stack: string | undefined): string[] {
  return (stack ?? "").split("\n").filter((line) => line.startsWith("    at "));
}

function copyOf(error: EngineError): EngineError {
  const copy = new EngineError(error.code, error.message, error);
  Object.setPrototypeOf(copy, Object.getPrototypeOf(error));
  return Object.assign(copy, error);
}

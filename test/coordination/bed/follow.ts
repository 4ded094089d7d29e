/** The current state of a promise. */
export interface Followed<T> {
  readonly isSettled: boolean;
  /** The resolved value. */
  readonly value: T | undefined;
  /** The rejection reason. */
  readonly error: unknown;
}

/** Tracks a promise, so that a test can inspect it while advancing the clock. */
export function follow<T>(promise: Promise<T>): Followed<T> {
  const followed = { isSettled: false, value: undefined as T | undefined, error: undefined };
  promise.then(
    (value) => Object.assign(followed, { isSettled: true, value }),
    (error: unknown) => Object.assign(followed, { isSettled: true, error }),
  );
  return followed;
}

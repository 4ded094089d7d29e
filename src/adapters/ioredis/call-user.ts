import { realTime } from "../../base/timing/real-time.ts";

/** Also reports the outcome of `promise` to `callback`, which then counts as handling a rejection. */
export function withCallback<T>(promise: Promise<T>, callback: unknown): Promise<T> {
  if (typeof callback !== "function") return promise;
  void promise.then(
    (result) => callUser(() => callback(null, result)),
    (error: unknown) => callUser(() => callback(error)),
  );
  return promise;
}

/** An error of the application's code becomes an uncaught exception, as it would from a socket. */
export function callUser(call: () => unknown): void {
  try {
    call();
  } catch (error) {
    realTime.nextTick(() => {
      throw error;
    });
  }
}

// The child's side of `CalledProcess`. It imports nothing, so that it adds nothing to a measurement.

export interface Call {
  readonly id: number;
  readonly name: string;
  readonly args: readonly unknown[];
}

export interface Reply {
  readonly id: number;
  readonly result?: unknown;
  readonly error?: ReportedError;
}

export interface ReportedError {
  readonly code?: string;
  readonly message?: string;
  readonly outcome?: string;
}

/** Returns the fields of an error that are sent to the parent. */
export function reportedError(error: unknown): ReportedError {
  const { code, message = String(error), outcome } = Object(error);
  return { code, message, outcome };
}

/** Runs each call of the parent on the first of `roles` that has such a method. */
export function serveCalls(roles: readonly object[] | Promise<readonly object[]>): void {
  process.on("message", async ({ id, name, args }: Call) => {
    let reply: Reply;
    try {
      const role = (await roles).find((one) => name in one)!;
      reply = { id, result: await Reflect.apply(Reflect.get(role, name), role, args) };
    } catch (error) {
      reply = { id, error: reportedError(error) };
    }
    if (process.connected) process.send?.(reply);
  });
}

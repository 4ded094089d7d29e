import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";

type Callback = (...result: unknown[]) => void;
type Write = (...args: unknown[]) => void;

/**
 * Times every asynchronous `fs.write` in this process during `run`. The log uses synchronous I/O
 * flags, so a completed write is durable.
 */
export async function timeWrites<T>(
  run: () => Promise<T>,
): Promise<{ readonly result: T; readonly millis: readonly number[] }> {
  const original = fs.write;
  const write = original as unknown as Write;
  const millis: number[] = [];
  const timed: Write = (...args) => {
    const done = args.pop() as Callback;
    const beganMs = performance.now();
    write(...args, (...result: unknown[]) => {
      millis.push(performance.now() - beganMs);
      done(...result);
    });
  };
  fs.write = timed as unknown as typeof fs.write;
  syncBuiltinESMExports();
  try {
    return { result: await run(), millis };
  } finally {
    fs.write = original;
    syncBuiltinESMExports();
  }
}

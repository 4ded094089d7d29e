import { matches, type SourceFile, type Violation } from "./source.js";

/** Where a timer of the platform is started, and why that is sound. */
const places: Readonly<Record<string, string>> = {
  "packages/rpc/src/http2/timers.ts": "waits for any time, in parts",
  "packages/client/src/api/system-clock.ts": "the clock of clients, which waits for any time",
  "packages/storage/src/node/node-clock.ts": "the clock of nodes, which does so too",
  "packages/server/src/peers/snapshot-learner.ts": "a constant of seconds, begun anew by messages",
  "packages/server/src/peers/snapshot-pull.ts": "a constant of seconds, begun anew by messages",
  "packages/d-engine/src/cli/cli-io.ts": "a constant of seconds",
};

/**
 * A timer of the platform ends at once when it is to wait for more than 2^31 ms, and users may well ask
 * for that: a lease of a month, a call without a bound. The clocks wait as long as they are told.
 */
export function findBareTimers(file: SourceFile): Violation[] {
  if (!/^packages\/[\w-]+\/src\//.test(file.path) || Object.hasOwn(places, file.path)) return [];
  if (/\.test\.ts$|\/testing\/|^packages\/testing\//.test(file.path)) return [];
  const message = "a bare timer cannot wait for more than 2^31 ms: use setTimer of a clock";
  const pattern = /(?<!\.)\bsetTimeout\b|\bAbortSignal\.timeout\b/g;
  return matches(file, "code", pattern, () => message);
}

/** Places that are listed and start no timer any more. */
export function findIdlePlaces(files: ReadonlyMap<string, SourceFile>): string[] {
  return Object.keys(places).filter((path) => !files.get(path)?.code.includes("setTimeout"));
}

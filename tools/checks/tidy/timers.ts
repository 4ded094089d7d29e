import { realTimeFile } from "./purity.ts";
import { isProduct, matches, type SourceFile, type Violation } from "./source.ts";

/** The files that may call `setTimeout` directly, and why that is safe. */
const exemptFiles: Readonly<Record<string, string>> = {
  [realTimeFile]: "only captures the function",
  "src/wire/rpc/http2/timers.ts": "splits long delays into parts",
  "src/client/api/system-clock.ts": "the client's clock, which splits long delays",
  "src/store/storage/node/node-clock.ts": "the node's clock, which splits long delays",
  "src/member/server/peers/snapshot-learner.ts":
    "a fixed timeout of seconds, reset by each message",
  "src/member/server/peers/snapshot-pull.ts": "a fixed timeout of seconds, reset by each message",
  "src/wire/rpc/client/host-lookup.ts": "a fixed delay of 250 ms",
  "src/platform/threads/file-calls.ts": "a fixed delay of 500 ms",
  "src/platform/threads/thread-pool.ts": "fixed delays of at most 10 s",
  "src/platform/unix/unix-locks.ts": "a fixed timeout of seconds",
  "src/platform/windows/busy-files.ts": "delays of at most 100 ms",
  "src/platform/windows/pipe-handshake.ts": "a fixed timeout of seconds",
  "src/cli/held/end-process-tree.ts": "a fixed timeout of seconds",
  "src/cli/cli-io.ts": "a fixed timeout of seconds",
};

/**
 * Finds direct uses of platform timers. They fire immediately for delays over 2^31 ms, which users
 * can request with a month-long lease or an unlimited timeout. Clocks have no such limit.
 */
export function findBareTimers(file: SourceFile): Violation[] {
  if (!isProduct(file.path) || Object.hasOwn(exemptFiles, file.path)) return [];
  if (/^src\/(?:testing|console\/web)\//.test(file.path)) return [];
  const message = "a bare timer cannot wait more than 2^31 ms: use a clock's setTimer";
  const pattern = /(?:(?<!\.)|(?<=realTime\.))\bsetTimeout\b|\bAbortSignal\.timeout\b/g;
  return matches(file, "code", pattern, () => message);
}

/** The code that runs in a user's process, next to that user's tests. */
const library =
  /^src\/(?:platform|wire\/rpc|client|coordination|jobs|store\/storage|member\/server|etcd|console(?!\/web)|host|framework)\//;
/** Code that has a thread of its own, and tests. */
const ownTimers = /\/engine-worker\.ts$|\.test\.ts$|\/testing\//;

/** Finds uses of the timers and clocks that fake timers replace. */
export function findFakeableTimers(file: SourceFile): Violation[] {
  if (!library.test(file.path) || ownTimers.test(file.path)) return [];
  const pattern =
    /(?<![.\w])(?:(?:set|clear)(?:Timeout|Interval|Immediate)|queueMicrotask|process\.(?:nextTick|hrtime)|(?:performance|Date)\.now)\b(?=[(.])|\bnew Date\(\)/g;
  return matches(file, "code", pattern, (name) => `fake timers replace ${name}: use realTime`);
}

/** Finds exempt files that no longer call `setTimeout`. */
export function findStaleExemptions(files: ReadonlyMap<string, SourceFile>): string[] {
  return Object.keys(exemptFiles).filter((path) => !files.get(path)?.code.includes("setTimeout"));
}

// A test process for early-release.test.ts. As `host`, it never finishes the write that holds a
// release of the lock "a". As `script`, it takes that lock and exits without closing its engine.
import fs from "node:fs";
import threads from "node:worker_threads";
import { withLock } from "../../lib/coordination.cjs";
import { EmbeddedEngine } from "../../lib/index.cjs";

const [role, dataDir] = process.argv.slice(2);
// The engine writes on this thread until its own is ready, which this one never is.
threads.Worker = class extends threads.Worker {
  constructor(_, options) {
    super("setInterval(() => {}, 1e9)", options);
  }
};
const engine = await EmbeddedEngine.start(dataDir, { segmentBytes: 4 << 20 });
if (role === "script") {
  await withLock(engine.client(), "a", () => undefined, { ttlMs: 600_000 });
} else {
  const { writeSync } = fs;
  fs.writeSync = (fd, source, from, length, ...rest) => {
    const text = Buffer.from(source.subarray(from, from + length)).toString("latin1");
    // The request that acquires a lock also names a key under "withdrawn/".
    const isRelease = text.includes("lock/a/queue/") && !text.includes("withdrawn/");
    if (isRelease) return new Promise(() => console.log("withheld"));
    return writeSync(fd, source, from, length, ...rest);
  };
  process.stdin.resume();
  console.log("ready");
}

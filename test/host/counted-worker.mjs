// A test process that shares the directory in its argument and counts its own JavaScript calls. It
// answers each message `[command, argument]` of call-budget.test.ts.
import { Session } from "node:inspector/promises";
import { stopTime } from "./stoppable-time.mjs";

const inspector = new Session();
inspector.connect();
await inspector.post("Profiler.enable");
// Counting must start before the code is compiled. It also keeps V8 from inlining calls.
await inspector.post("Profiler.startPreciseCoverage", { callCount: true });

const { SharedEngine } = await import("../../lib/index.cjs");
const { withLock } = await import("../../lib/coordination.cjs");
const { queue } = await import("../../lib/jobs.cjs");

const engine = await SharedEngine.start({ dataDir: process.argv[2] });
const client = engine.client();
const jobs = queue(client, "counted");
const lib = new URL("../../lib/", import.meta.url).href;
const value = "v".repeat(100);

const repeated = (operation) => async (count) => {
  for (let done = 0; done < count; done++) await operation();
};

const commands = {
  get: repeated(() => client.getString("key")),
  put: repeated(() => client.put("key", value)),
  lock: repeated(() => withLock(client, "lock", () => undefined)),
  async addJobs(count) {
    await jobs.addMany(Array.from({ length: count }, () => ({ data: { value } })));
  },
  async job(count) {
    let worker;
    let left = count;
    await new Promise((resolve) => {
      worker = jobs.work(() => void (--left === 0 && resolve()), { concurrency: 1 });
    });
    await worker.close();
  },
  stopTime,
  takeCalls,
  nameScripts,
};

/** Returns the calls since the last time by script ID, without those inside Node.js. */
async function takeCalls() {
  const { result } = await inspector.post("Profiler.takePreciseCoverage");
  const calls = {};
  for (const { scriptId, url, functions } of result) {
    if (!url.startsWith(lib)) continue;
    calls[scriptId] = functions.reduce((sum, { ranges }) => sum + ranges[0].count, 0);
  }
  return calls;
}

/** Each module of the package is a script of its own. Most have a comment that names their file. */
async function nameScripts(scriptIds) {
  await inspector.post("Debugger.enable");
  const names = [];
  for (const scriptId of scriptIds) {
    const { scriptSource } = await inspector.post("Debugger.getScriptSource", { scriptId });
    const [, name] =
      /^\/\/ (\S+\.js)$/m.exec(scriptSource) ?? /exports\.(\w+)/.exec(scriptSource) ?? [];
    names.push(name);
  }
  return names;
}

process.on("message", async ([command, argument]) => {
  process.send({ result: await commands[command](argument) });
});
process.on("disconnect", () => process.exit());
process.send({});

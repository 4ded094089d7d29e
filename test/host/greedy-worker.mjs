// A test process for greedy-application.test.ts. It uses up one resource of its process.
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { withLock } from "../../lib/coordination.cjs";
import { EmbeddedEngine, SharedEngine } from "../../lib/index.cjs";
import { queue } from "../../lib/jobs.cjs";

const [resource, dataDir, settings] = process.argv.slice(2);
const say = (line) => fs.writeSync(1, `${JSON.stringify(line)}\n`);

/** Writes enough for several segments and a checkpoint. */
async function fill(engine) {
  const client = engine.client();
  for (let n = 0; n < 48; n++) await client.put(`key/${n}`, Buffer.alloc(1 << 19, n));
  while ((await engine.metrics()).checkpointsMade === 0) await pause(10);
}

/** Uses an engine from start to close while every thread of the pool waits forever. */
async function pool() {
  execFileSync("mkfifo", [`${dataDir}.pipe`]);
  for (let thread = 0; thread < 4; thread++) fs.open(`${dataDir}.pipe`, "r", say);
  fs.stat(".", () => say("the pool is free"));
  const engine = await SharedEngine.start(dataDir, JSON.parse(settings));
  const jobs = queue(engine.client(), "jobs");
  jobs.work(() => withLock(engine.client(), "lock", () => fill(engine)));
  await jobs.result((await jobs.add({})).id);
  await engine.auth.addUser("root", { password: "secret" });
  await engine.admin.status();
  await engine.close();
  say("closed");
}

/** Reads from new page files, and from those found at a start, while no descriptor is free. */
async function descriptors() {
  const values = [];
  for (const isNew of [true, false]) {
    const engine = await EmbeddedEngine.start(dataDir);
    if (isNew) await fill(engine);
    const taken = [];
    try {
      for (;;) taken.push(fs.openSync("/dev/null"));
    } catch (error) {
      values.push(error.code);
    }
    values.push((await engine.client().get("key/7"))[0]);
    for (const fd of taken) fs.closeSync(fd);
    await engine.close();
  }
  say(values);
}

/** Counts the iterations of a busy event loop from one host to the next. */
async function loop() {
  const engine = await SharedEngine.start(dataDir);
  say("guest");
  let iterations = 0;
  while (!engine.host?.isSelf) {
    if (engine.host === undefined) iterations += 1;
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50);
    await new Promise(setImmediate);
  }
  say(iterations);
  process.stdin.resume();
}

await { pool, descriptors, loop }[resource]();

// @group processes
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { runProgram, WITH_BULLMQ } from "./framework-program.ts";

const development = { env: { NODE_ENV: "development" } };
const started = `const engine = await startEngine("./data");
  const client = engine.client();
  const jobs = queue(client, "jobs");`;

describe("a module that is loaded again", () => {
  it("stops all that it had started, lets a job finish, and leaves other work alone", async (test) => {
    const code = `${started} ${WITH_BULLMQ}
      let old, began;
      const running = new Promise((resolve) => (began = resolve));
      const loading = runInBackground("app", async (signal) => {
        await null;
        old = {
          worker: jobs.work(async () => (began(), await once(signal, "abort"), "old")),
          schedule: schedule(client, "removed", "0 3 * * *", () => {}),
          leader: runAsLeader(client, "task", ({ signal }) => once(signal, "abort")),
          bull: new bullmq.Worker("bull", async () => "old", { connection: {} }),
        };
      });
      const other = schedule(client, "other", "0 3 * * *", () => {});
      await loading;
      const first = await jobs.add(1);
      await Promise.all([running, old.bull.waitUntilReady()]);
      let bull;
      await runInBackground("app", () => {
        jobs.work(() => "new");
        bull = new bullmq.Worker("bull", async () => "new", { connection: {} });
      });
      await Promise.all([old.worker.closed, old.leader]);
      console.log(old.schedule.ended.aborted, other.ended.aborted);
      console.log(await jobs.result(first.id), await jobs.result((await jobs.add(2)).id));
      const done = Promise.race([bull, old.bull].map((worker) => once(worker, "completed")));
      await new bullmq.Queue("bull", { connection: {} }).add("a", 1);
      console.log((await done)[1], engine === (await startEngine("data")));
      process.exit();`;
    const stdout = "true false\nold new\nnew true\n";
    expect(await (await runProgram(test, code, development)).result).toEqual({
      code: 0,
      stdout,
      stderr: "",
    });
  });

  it("keeps the first copy in production, unless that failed to start", async (test) => {
    const code = `${started}
      let worker;
      await runInBackground("app", () => {
        worker = jobs.work(() => {});
        throw new Error("broken");
      }).catch(({ message }) => console.log(message));
      await worker.closed;
      await Promise.all([1, 2].map((n) => runInBackground("app", () => console.log("copy " + n))));`;
    const { result } = await runProgram(test, code, { env: { NODE_ENV: "production" } });
    expect(await result).toEqual({ code: 0, stdout: "broken\ncopy 1\n", stderr: "" });
  });

  it("stops what a slow copy starts after it has been replaced", async (test) => {
    const code = `${started}
      const slow = runInBackground("app", async (signal) => {
        await once(signal, "abort");
        await jobs.work(() => {}).closed;
      });
      await runInBackground("app", () => {});
      await slow;`;
    expect(await (await runProgram(test, code)).result).toMatchObject({ code: 0, stderr: "" });
  });

  it("starts no work in the thread of a handler file", async (test) => {
    const code = `${started}
      let hasStarted = false;
      export default () => hasStarted;
      await runInBackground("app", () => {
        hasStarted = true;
        jobs.work(new URL(import.meta.url));
        jobs.add(1).then(({ id }) => jobs.result(id)).then(console.log).then(process.exit);
      });`;
    expect((await (await runProgram(test, code)).result).stdout).toBe("false\n");
  });

  it("is requested after an edit, with a warning if Next.js does not load it", async (test) => {
    const code = `const server = createServer((request, response) => response.writeHead(404).end());
      await once(server.listen(process.env.PORT, "127.0.0.1"), "listening");
      process.env.__NEXT_PRIVATE_ORIGIN = "http://127.0.0.1:" + server.address().port;
      await runInBackground("app", () => console.log("ready"), { reloadRoute: "/admin" });`;
    const { project, prints } = await runProgram(test, code, development);
    await prints(/ready/);
    writeFileSync(join(project, "edited.ts"), "");
    expect(await prints(/D_ENGINE_RELOAD.*/)).toContain("HEAD /admin (status 404) did not load");
  });
});

describe("a build", () => {
  it.for([{ env: { SVELTEKIT_FORK: "true" } }, { argv: ["node_modules/nuxt/nuxt.mjs", "build"] }])(
    "opens no directory and starts no work: %j",
    async (options, test) => {
      const code = `const client = (await startEngine(process.env.NOT_SET)).client();
      await runInBackground("app", () => console.log("started"));
      await client.put("a", "1");
      console.log(await client.getString("a"));`;
      const { stdout, stderr } = await (await runProgram(test, code, options)).result;
      expect([stdout, stderr.match(/the build has used the store/g)?.length]).toEqual(["1\n", 1]);
    },
  );

  it("takes no work from a directory that the program has opened itself", async (test) => {
    const code = `const client = (await SharedEngine.start("./data")).client();
      const { runCoordinator } = await import("d-engine/adapters/node-cron");
      ${WITH_BULLMQ}
      const ran = () => console.log("ran");
      const jobs = queue(client, "jobs");
      const { id } = await jobs.add(1);
      await jobs.work(ran).closed;
      await once(schedule(client, "tick", "* * * * * *", ran).ended, "abort");
      await runAsLeader(client, "task", ran);
      await onlyOne(client, "timer", ran)();
      if (await runCoordinator(client).shouldRun("cron", 1_000)) ran();
      await new bullmq.Queue("bull", { connection: {} }).add("a", 1);
      const bull = new bullmq.Worker("bull", null, { connection: {} });
      if (await bull.getNextJob("token", { block: false })) ran();
      console.log((await jobs.get(id)).state);
      process.exit();`;
    const env = { NEXT_PHASE: "phase-production-build" };
    const { stdout, stderr } = await (await runProgram(test, code, { env })).result;
    expect([stdout, stderr.match(/Warning.*/g)]).toEqual([
      "waiting\n",
      [expect.stringContaining('the worker of queue "jobs" does not run during a build')],
    ]);
  });
});

it("keeps data out of standalone output, and warns if another engine puts it there", async (test) => {
  const code = 'await startEngine("./data"); await SharedEngine.start("./other");';
  const { project, result } = await runProgram(test, code, {
    argv: [".next/standalone/server.mjs"],
  });
  expect((await result).stderr.match(/YOUR DATA.*/g)).toEqual([
    expect.stringContaining(`other" is inside "${project}/.next"`),
  ]);
  expect(existsSync(join(project, "data"))).toBe(true);
});

it("does not silently ignore the cluster settings of a second start", async (test) => {
  const code = `await SharedEngine.start("./data");
    const listen = "127.0.0.1:" + process.env.PORT;
    await SharedEngine.start("./data", { listen });
    await SharedEngine.start("./data", { join: [listen] }).catch((error) => console.log(error.code));`;
  expect(await (await runProgram(test, code)).result).toMatchObject({
    stdout: "INVALID_REQUEST\n",
    stderr: expect.stringContaining("listen is ignored"),
  });
});

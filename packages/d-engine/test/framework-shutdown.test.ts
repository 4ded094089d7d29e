import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { runProgram } from "./framework-program.js";

/** Its request waits for SIGUSR2 and then for a job. Another job lasts until the workers stop. */
const application = (settings = "{}") => `
  const engine = await startEngine("./data", ${settings});
  const jobs = queue(engine.client(), "jobs");
  await runInBackground("app", (signal) => {
    jobs.work(async ({ data }) => {
      if (data === "quick") return "served";
      console.log("job began");
      await once(signal, "abort");
      await engine.client().put("a", "1");
      console.log("job ended");
    }, { concurrency: 2 });
  });
  await jobs.add("slow");
  const released = once(process, "SIGUSR2");
  const server = createServer(async (request, response) => {
    console.log("request began");
    await released;
    response.end(await jobs.result((await jobs.add("quick")).id));
  });
  server.keepAliveTimeout = 100_000;
  server.listen(process.env.PORT, "127.0.0.1", () => console.log("http://127.0.0.1:" + server.address().port));
  setInterval(() => server.listening || console.log("not listening"), 20).unref();`;

async function signalDuringRequest({ child, prints }: Awaited<ReturnType<typeof runProgram>>) {
  await prints(/job began/);
  const response = fetch(await prints(/http:.*/)).then((one) => one.text(), String);
  await prints(/request began/);
  child.kill("SIGTERM");
  await prints(/not listening/);
  return { response };
}

const onSignal = (code: string) => `process.on("SIGTERM", () => ${code});`;

it.for([
  ["ignores signals", "", 0],
  ["closes its server", onSignal("server.close()"), 0],
  ["exits after its requests", onSignal("server.close(() => process.exit(143))"), 143],
  ["exits at once", onSignal("process.exit(7)"), 7],
  ["sends the signal again", 'process.once("SIGTERM", () => process.kill(process.pid))', 0],
  ["only loads signal-exit", `${onSignal("{}")} process.__signal_exit_emitter__ = { count: 1 }`, 0],
] as const)(
  "finishes requests and then jobs in a framework that %s",
  async ([, own, code], test) => {
    const program = await runProgram(test, application() + own);
    const { response } = await signalDuringRequest(program);
    program.child.kill("SIGUSR2");
    expect(await response).toBe("served");
    const stdout = expect.stringContaining("job ended");
    expect(await program.result).toEqual({ code, stdout, stderr: "" });
  },
);

it("ends a request that outlasts closeTimeoutMs, and a process that stays busy", async (test) => {
  const own = `${onSignal("server.close()")} setInterval(() => {}, 1_000)`;
  const program = await runProgram(test, application("{ closeTimeoutMs: 300 }") + own);
  const { response } = await signalDuringRequest(program);
  expect(await response).toContain("fetch failed");
  const stderr = expect.stringContaining("still open after 300 ms");
  expect(await program.result).toMatchObject({ code: 0, stderr });
});

it("exits at once on a later Ctrl-C", async (test) => {
  const program = await runProgram(test, application());
  await signalDuringRequest(program);
  await expect.poll(() => program.child.kill("SIGINT")).toBe(false);
  expect((await program.result).code).toBe(130);
});

it("waits for the jobs of a client that it has not started", async (test) => {
  const program = await runProgram(
    test,
    application().replace("startEngine", "SharedEngine.start"),
  );
  await program.prints(/job began/);
  program.child.kill("SIGTERM");
  expect((await program.result).stdout).toContain("job ended");
});

it("exits with an error when the directory is lost", async (test) => {
  const code = 'await startEngine("./data"); console.log("ready"); setInterval(() => {}, 1_000);';
  const { project, prints, result } = await runProgram(test, code);
  await prints(/ready/);
  rmSync(join(project, "data"), { recursive: true, maxRetries: 5 });
  expect(await result).toMatchObject({ code: 1, stderr: expect.stringContaining("DATA_DIR_LOST") });
});

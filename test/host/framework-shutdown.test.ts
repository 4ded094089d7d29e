// @group processes
import { once } from "node:events";
import { rmSync } from "node:fs";
import { get } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, it } from "vitest";
import { runProgram } from "./framework-program.ts";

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
  ["only listens", onSignal("{}"), 0],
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

/** Its cleanup uses the engine for longer than a listener that starts nothing is given. */
const withCleanup = `
  const { withLock } = await import("d-engine/coordination");
  const { setTimeout: delay } = await import("node:timers/promises");
  setInterval(() => {}, 1_000);
  void engine.closed.then(() => console.log("engine closed"));
  async function cleanUp(error) {
    console.log("cleanup began", error ?? "well");
    await delay(400);
    await withLock(engine.client(), "a", () => jobs.add("quick"));
    console.log("cleanup ended");
  }`;
const stages = (stdout: string) => stdout.match(/job ended|cleanup .*|engine closed/g);

it.for([
  ["a listener", onSignal("cleanUp()"), 0],
  ["a listener that returns nothing", onSignal("void cleanUp().then(() => process.exit(5))"), 5],
  [
    "a timer that outlasts the grace period",
    onSignal("void setTimeout(() => cleanUp().then(() => process.exit(5)), 3_500)"),
    5,
  ],
  [
    "the code after an await",
    'once(process, "SIGTERM").then(() => delay(3_500)).then(() => cleanUp()).then(() => process.exit(5));',
    5,
  ],
  [
    "a loop that polls a variable",
    `let isStopping = false;
    ${onSignal("{ isStopping = true; }")}
    while (!isStopping) await delay(500);
    await cleanUp();
    process.exit(5);`,
    5,
  ],
  [
    "a listener whose signal comes twice",
    'process.once("SIGTERM", () => process.kill(process.pid) && cleanUp().then(() => process.exit(5)));',
    5,
  ],
  [
    "the callback of a TCP server that has a connection",
    `const net = await import("node:net");
    const tcp = net.createServer().listen(process.env.PORT + ".sock");
    const socket = net.connect(process.env.PORT + ".sock");
    process.on("SIGUSR2", () => setTimeout(() => socket.end(), 1_000));
    ${onSignal("void tcp.close(() => cleanUp().then(() => process.exit(5)))")}`,
    5,
  ],
  [
    "the callback of close",
    onSignal("server.close((e) => cleanUp(e).then(() => process.exit(5)))"),
    5,
  ],
  ["the event close", 'server.on("close", () => cleanUp().then(() => process.exit(5)));', 5],
] as const)(
  "runs the cleanup in %s after the jobs, and before the engine closes",
  async ([, own, code], test) => {
    const program = await runProgram(test, application() + withCleanup + own);
    const { response } = await signalDuringRequest(program);
    program.child.kill("SIGUSR2");
    expect(await response).toBe("served");
    const result = await program.result;
    const order = ["job ended", "cleanup began well", "cleanup ended", "engine closed"];
    expect({ ...result, stdout: stages(result.stdout) }).toEqual({
      code,
      stdout: order,
      stderr: "",
    });
  },
);

it("finishes work from outside runInBackground before the cleanup", async (test) => {
  const code = `const client = (await startEngine("./data")).client();
    const { setTimeout: delay } = await import("node:timers/promises");
    const work = async (ms) => {
      console.log("began");
      await once(process, "SIGUSR2");
      await delay(ms);
      console.log("job ended");
    };
    queue(client, "a").work(() => work(0));
    await queue(client, "a").add(1);
    void onlyOne(client, "b", work)(300);
    const tick = onlyOne(client, "c", () => console.log("cleanup was disturbed"));
    const server = createServer().listen(process.env.PORT, "127.0.0.1");
    setInterval(() => server.listening || console.log("not listening"), 20);
    process.once("SIGINT", (...args) => tick().then(() => console.log("cleanup after", ...args)));`;
  const { child, prints, result } = await runProgram(test, code);
  await prints(/began\nbegan/);
  child.kill("SIGINT");
  await prints(/not listening/);
  child.kill("SIGUSR2");
  expect(stages((await result).stdout)).toEqual([
    "job ended",
    "job ended",
    "cleanup after SIGINT 2",
  ]);
});

it("waits neither for a WebSocket nor for listeners that start nothing", async (test) => {
  const own = `server.on("upgrade", () => console.log("upgraded"));
    setInterval(() => {}, 1_000);
    const removed = () => console.log("cleanup that was removed");
    process.on("SIGTERM", removed).on("SIGTERM", async () => {});
    process.on("SIGTERM", () => console.error("heard"));
    process.prependListener("SIGTERM", () => void setTimeout(() => console.log("cleanup is late"), 2_000));
    await null;
    process.off("SIGTERM", removed);`;
  const { child, prints, result } = await runProgram(test, application() + own);
  await prints(/job began/);
  const headers = { connection: "upgrade", upgrade: "websocket" };
  const cut = once(get(await prints(/http:.*/), { headers }), "error");
  await prints(/upgraded/);
  child.kill("SIGTERM");
  const { stdout, ...rest } = await result;
  expect([stages(stdout), rest]).toEqual([["job ended"], { code: 0, stderr: "heard\n" }]);
  await cut;
});

it("lets a prepended listener end an open request", async (test) => {
  const own = 'process.prependListener("SIGTERM", () => process.emit("SIGUSR2"));';
  const { child, prints, result } = await runProgram(test, application() + own);
  await prints(/job began/);
  const response = fetch(await prints(/http:.*/));
  await prints(/request began/);
  child.kill("SIGTERM");
  expect(await (await response).text()).toBe("served");
  expect(await result).toMatchObject({ code: 0, stderr: "" });
});

it.for([
  ["setHeader", 'response.setHeader("content-type", "text/event-stream")'],
  ["writeHead", 'response.writeHead(200, { "content-type": "text/event-stream" })'],
] as const)("lets a listener end an event stream that began with %s", async ([, head], test) => {
  const own = `const streams = createServer((_, response) => {
      ${head}.write("data: first\\n\\n");
      ${onSignal('void response.end("data: last\\n\\n")')}
    });
    streams.listen(process.env.PORT + ".sock", () => console.log("streams at", streams.address()));
    streams.on("close", () => cleanUp().then(() => process.exit(5)));`;
  const program = await runProgram(test, application() + withCleanup + own);
  const socketPath = join(program.project, await program.prints(/(?<=streams at ).*/));
  const [stream] = await once(get({ socketPath }), "response");
  const { response } = await signalDuringRequest(program);
  program.child.kill("SIGUSR2");
  expect([await response, await text(stream)]).toEqual(["served", "data: first\n\ndata: last\n\n"]);
  const { stdout, ...rest } = await program.result;
  expect([stages(stdout), rest]).toEqual([
    ["job ended", "cleanup began well", "cleanup ended", "engine closed"],
    { code: 5, stderr: "" },
  ]);
});

it("gives the cleanup its time after an event stream that no listener ends", async (test) => {
  const own = `server.removeAllListeners("request").on("request", (_, response) => response.write("data"));
    ${onSignal("server.close(() => delay(1_500).then(() => cleanUp()).then(() => process.exit(5)))")}`;
  const source = application("{ closeTimeoutMs: 2_000 }") + withCleanup + own;
  const { child, prints, result } = await runProgram(test, source);
  await prints(/job began/);
  const response = await fetch(await prints(/http:.*/));
  child.kill("SIGTERM");
  await expect(response.text()).rejects.toThrow("terminated");
  const stderr = expect.stringContaining("still open after 2000 ms");
  expect(await result).toMatchObject({ code: 5, stderr });
});

it("lets the application go on after its engine has closed", async (test) => {
  const own = `${onSignal("void server.close()")} setInterval(() => {}, 1_000);
    await engine.closed;
    setTimeout(() => process.exit(5), 500);`;
  const { child, prints, result } = await runProgram(test, application() + own);
  await prints(/job began/);
  await prints(/http:/);
  child.kill("SIGTERM");
  expect(await result).toMatchObject({ code: 5, stderr: "" });
});

it.for([
  ["throws", "{ throw new Error('no pool'); }", 1, /cleanup has failed: Error: no pool/],
  ["never ends", "new Promise(() => {})", 0, /cleanup has not finished after 3500 ms/],
] as const)("closes the engine after a cleanup that %s", async ([, own, code, warning], test) => {
  const source = application("{ closeTimeoutMs: 500 }") + withCleanup + onSignal(own);
  const { child, prints, result } = await runProgram(test, source);
  await prints(/job began/);
  child.kill("SIGTERM");
  const stdout = expect.stringContaining("engine closed");
  expect(await result).toEqual({ code, stdout, stderr: expect.stringMatching(warning) });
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

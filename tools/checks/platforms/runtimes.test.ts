// @group interop
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it, onTestFinished } from "vitest";
import { freePort } from "../../harness/index.ts";
import { binaryOf } from "../packages/node-binary.mjs";
import { copyPackageTo, expectReadmeToWork } from "./readme-programs.ts";
import { isLinux } from "./skips.ts";

const root = join(import.meta.dirname, "..", "..", "..");

/** The README's programs are over before a thread starts. This one writes once a thread has run. */
const withThreads = `
  import { readdirSync } from "node:fs";
  import { SharedEngine } from "d-engine";
  import { queue } from "d-engine/jobs";
  const engine = await SharedEngine.start("threads");
  const jobs = queue(engine.client(), "jobs");
  jobs.work(() => {
    const never = new Int32Array(new SharedArrayBuffer(4));
    const isRenewed = () => readdirSync("threads/lock").some((name) => name.endsWith(".renewal"));
    while (!isRenewed()) Atomics.wait(never, 0, 0, 50);
    return "stored";
  });
  const result = await jobs.result((await jobs.add({})).id);
  await engine.auth.addUser("root", { password: "secret" });
  await engine.close();
  console.log(result);`;

/** Sends itself SIGTERM during a request to the runtime's own server, while a job is running. */
const withStop = `
  import { once } from "node:events";
  import process from "node:process";
  import { setTimeout as sleep } from "node:timers/promises";
  import { runInBackground, startEngine } from "d-engine/framework";
  import { queue } from "d-engine/jobs";
  const engine = await startEngine("stop");
  const note = (text) => sleep(200).then(() => engine.client().put("a", text)).then(() => console.log(text));
  const jobs = queue(engine.client(), "jobs");
  await jobs.add({});
  await new Promise((began) => runInBackground("jobs", (signal) => {
    jobs.work(() => (began(), once(signal, "abort").then(() => note("job"))));
  }));
  const removed = () => note("removed");
  process.on("SIGTERM", removed).on("SIGTERM", () => note("cleanup"));
  async function respond() {
    process.off("SIGTERM", removed).kill(process.pid, "SIGTERM");
    await sleep(300);
    await note("request");
    return new Response();
  }
  const address = { hostname: "127.0.0.1", port: Number(process.env.PORT) };
  if (globalThis.Bun) Bun.serve({ ...address, fetch: respond });
  else Deno.serve({ ...address, onListen() {} }, respond);
  await fetch("http://127.0.0.1:" + address.port);`;

it.for([
  { name: "Bun", spec: "@oven/bun-linux-x64@1.5.0", file: "bin/bun", args: [] },
  {
    name: "Deno",
    spec: "@deno/linux-x64-glibc@2.9.6",
    file: "deno",
    args: ["run", "--allow-all"],
  },
])(
  "the README's programs, threads and a clean stop work on $name",
  { timeout: 300_000 },
  async (runtime, { expect, skip }) => {
    skip(!isLinux || process.arch !== "x64", "downloads the runtime for Linux on x64");
    const binary = await binaryOf(root, runtime.spec, runtime.file);
    chmodSync(binary, 0o755);
    const project = mkdtempSync(join(tmpdir(), "runtime-"));
    onTestFinished(() => rmSync(project, { recursive: true }));
    copyPackageTo(project);
    const env = { ...process.env, NO_COLOR: "1", DENO_NO_UPDATE_CHECK: "1", DO_NOT_TRACK: "1" };
    await expectReadmeToWork(expect, project, (file) => {
      const child = spawn(binary, [...runtime.args, file], { cwd: project, env });
      const program = { child, output: "", ended: once(child, "close").then(([code]) => code) };
      for (const stream of [child.stdout, child.stderr]) {
        stream.on("data", (text) => (program.output += text));
      }
      return program;
    });
    writeFileSync(join(project, "threads.mjs"), withThreads);
    const options = { cwd: project, env, encoding: "utf8", timeout: 60_000 } as const;
    expect(execFileSync(binary, [...runtime.args, "threads.mjs"], options)).toBe("stored\n");
    writeFileSync(join(project, "stop.mjs"), withStop);
    const serving = { ...options, env: { ...env, PORT: String(await freePort()) } };
    const stopped = execFileSync(binary, [...runtime.args, "stop.mjs"], serving);
    expect(stopped).toBe("request\njob\ncleanup\n");
  },
);

// @group processes quick
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";
import { describe, expect, it, onTestFinished } from "vitest";
import { fileWith, isAlive, shipped } from "./isolated-bed.ts";

/** Runs one job in a program that uses the all-in-one package, in a process group of its own. */
function startProgram(handler: string, isolation: string) {
  const program = `
    import { EmbeddedEngine } from ${shipped("index")};
    import { queue } from ${shipped("jobs")};
    const engine = await EmbeddedEngine.startInMemory();
    const jobs = queue(engine.client(), "q");
    process.on("SIGHUP", () => console.log("signaled"));
    jobs.work(${JSON.stringify(fileWith(handler))}, { isolation: "${isolation}" });
    console.log(await jobs.result((await jobs.add(null, { attempts: 1 })).id));
    await engine.close();`;
  const preload = pathToFileURL(fileWith("globalThis.preloaded = 'preloaded';")).href;
  const options = ["--max-old-space-size=200", "--import", preload, "--input-type=module"];
  const child = spawn(process.execPath, [...options, "-e", program], {
    detached: true,
    stdio: ["ignore", "pipe", "inherit"],
  });
  // Its children share its output, so this also waits for them.
  const closed = once(child, "close");
  onTestFinished(() => void child.kill("SIGKILL"));
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  return { child, closed, next: async () => (await lines.next()).value as string };
}

describe("a program with a handler file", () => {
  it("passes its preloads to a thread, and exits by itself", async () => {
    const { next, closed } = startProgram("export default () => globalThis.preloaded;", "thread");
    expect(await next()).toBe("preloaded");
    expect(await closed).toEqual([0, null]);
  });

  it("keeps its child process through signals, and takes it along when it is killed", async () => {
    const handler = `
      import { once } from "node:events";
      export default async () => {
        const poked = once(process, "SIGUSR2");
        console.log(process.pid, globalThis.preloaded);
        await poked;
        console.log("alive");
        for (;;);
      };`;
    const { child, next, closed } = startProgram(handler, "process");
    const [pid, preloaded] = (await next()).split(" ");
    onTestFinished(() => void (isAlive(pid) && process.kill(Number(pid), "SIGKILL")));
    expect(preloaded).toBe("preloaded");
    process.kill(-child.pid!, "SIGHUP");
    expect(await next()).toBe("signaled");
    for (const signal of ["SIGINT", "SIGTERM", "SIGUSR2"]) process.kill(Number(pid), signal);
    expect(await next()).toBe("alive");
    child.kill("SIGKILL");
    await closed;
  });
});

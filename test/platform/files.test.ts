import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { fileThreads, quickCall, whileStarting } from "../../src/platform/threads/file-calls.ts";
import { descriptors, files } from "../../src/platform/threads/files.ts";

const folder = fs.mkdtempSync(join(tmpdir(), "d-engine-files-"));
afterAll(() => fs.rmSync(folder, { recursive: true }));

describe("file calls on a thread", () => {
  beforeAll(() => fileThreads.hold(expect.unreachable as never));
  const ready = () => expect.poll(() => fileThreads.isCold, { interval: 5 }).toBe(false);

  it("reject with the error of the system", async () => {
    await ready();
    const path = join(folder, "missing");
    await expect(files.rm(path)).rejects.toMatchObject({ code: "ENOENT", path });
    await files.rm(path, { force: true });
    await expect(descriptors.fsync(2 ** 30, "log")).rejects.toMatchObject({ code: "EBADF" });
  });

  it.skipIf(process.platform === "win32")(
    "stop neither the log nor a start if one of them hangs (needs mkfifo)",
    async () => {
      await ready();
      const [log, pipe] = [join(folder, "log"), join(folder, "pipe")];
      execFileSync("mkfifo", [pipe]);
      const fd = await descriptors.open(log, fs.constants.O_RDWR | fs.constants.O_CREAT);
      const hanging = whileStarting(() => descriptors.open(pipe, "r"));
      await descriptors.write(fd, Buffer.from("entry"), 0, "log");
      expect(await files.readFile(log, "utf8")).toBe("entry");
      for (const one of [fs.openSync(pipe, "w"), await hanging, fd]) await descriptors.close(one);
    },
  );

  it("let the event loop run although each response is ready at once", async () => {
    await ready();
    await files.statfs(folder);
    let [calls, hasRun] = [0, false];
    setImmediate(() => {
      hasRun = true;
    });
    for (; calls < 20 && !hasRun; calls++) {
      const result = files.statfs(folder);
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 40);
      await result;
    }
    expect(calls).toBeLessThanOrEqual(3);
  });

  it("need fewer iterations of the event loop than calls during a start", async () => {
    await ready();
    let iterations = 0;
    let counter = setImmediate(function count() {
      iterations += 1;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5);
      counter = setImmediate(count);
    });
    await whileStarting(async () => {
      for (let call = 0; call < 200; call++) await files.statfs(folder);
    });
    clearImmediate(counter);
    expect(iterations).toBeLessThan(100);
  });
});

it("lets the event loop run during a long start", async () => {
  let hasRun = false;
  setImmediate(() => {
    hasRun = true;
  });
  await whileStarting(async () => {
    for (let call = 0; call < 1e6 && !hasRun; call++) await quickCall(() => fs.statSync(folder));
  });
  expect(hasRun).toBe(true);
});

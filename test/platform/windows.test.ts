import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import * as fs from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { describe, expect, it, onTestFinished } from "vitest";
import { platformNamed } from "../../src/platform/this-platform.ts";
import { busyFileRetries } from "../../src/platform/windows/busy-files.ts";
import { openUnshared } from "../../src/platform/windows/open-unshared.ts";
import { isWindows, skipAllIf } from "../../tools/checks/platforms/skips.ts";
import { listening, scratch } from "./scratch.ts";

skipAllIf(!isWindows, "needs Windows");

const windows = platformNamed("win32");

async function take(lockDirectory: string) {
  const lock = await windows.lock({ lockDirectory });
  if (lock === "held") return lock;
  let isHeld = true;
  const release = () => {
    if (isHeld) lock.release();
    isHeld = false;
  };
  onTestFinished(release);
  return { release };
}

/** Runs `code` in another process until `kill` is called. */
async function inOtherProcess(code: string) {
  const index = JSON.stringify(
    new URL("../../src/platform/this-platform.ts", import.meta.url).href,
  );
  const program = `const windows = (await import(${index})).thisPlatform();
    ${code}; console.log("ready"); process.stdin.resume();`;
  const child = spawn(process.execPath, ["--input-type=module", "--eval", program]);
  const closed = once(child, "close");
  const kill = async () => {
    child.kill();
    await closed;
  };
  onTestFinished(kill);
  await Promise.race([once(child.stdout, "data"), text(child.stderr).then(expect.fail)]);
  return { kill };
}

/** The pipe with which 0.1.0 and 0.2.0 lock a directory. */
function earlierPipe(lockDirectory: string): string {
  const hash = createHash("sha256").update(fs.realpathSync.native(lockDirectory).toLowerCase());
  return `\\\\.\\pipe\\d-engine-${hash.digest("hex").slice(0, 32)}`;
}

describe("the lock on Windows", () => {
  it("excludes another process until that one is killed", async () => {
    const folder = scratch();
    const other = await inOtherProcess(
      `await windows.lock({ lockDirectory: ${JSON.stringify(folder)} })`,
    );
    expect(await take(folder)).toBe("held");
    await other.kill();
    expect(await take(folder)).not.toBe("held");
  });

  it("is free again after a release, which leaves no file behind", async () => {
    const folder = scratch();
    const lock = await take(folder);
    expect(await take(folder)).toBe("held");
    if (lock !== "held") lock.release();
    expect(fs.readdirSync(folder)).toEqual([]);
    expect(await take(folder)).not.toBe("held");
  });

  it("belongs to the file, whatever path leads to it", async () => {
    const [folder, elsewhere] = [scratch(), scratch()];
    fs.writeFileSync(join(folder, "owner"), "");
    // A hard link is the one alias that no path resolution sees through.
    fs.linkSync(join(folder, "owner"), join(elsewhere, "owner"));
    await take(folder);
    for (const alias of [folder.toUpperCase(), `\\\\?\\${folder}`, elsewhere]) {
      expect(await take(alias), alias).toBe("held");
    }
  });

  it("is held through a junction too", async () => {
    const [folder, junction] = [scratch(), join(scratch(), "junction")];
    fs.symlinkSync(folder, junction, "junction");
    await take(folder);
    expect(await take(junction)).toBe("held");
  });

  it("cannot be deleted while it is held", async () => {
    const folder = scratch();
    await take(folder);
    expect(() => fs.unlinkSync(join(folder, "owner"))).toThrow("EBUSY");
  });

  it("is refused while an earlier version has its pipe", async () => {
    const folder = scratch();
    const earlier = await listening(createServer(), earlierPipe(folder));
    expect(await take(folder)).toBe("held");
    await once(earlier.close(), "close");
    expect(await take(folder)).not.toBe("held");
  });

  it("keeps an earlier version from creating its pipe", async () => {
    const folder = scratch();
    await take(folder);
    await expect(listening(createServer(), earlierPipe(folder))).rejects.toThrow("EADDRINUSE");
  });
});

describe("a socket file", () => {
  const { net } = windows;
  const greeter = () => net.createServer((socket) => socket.end("hello"));
  const errorOf = async (path: string) => (await once(net.connect(path), "error"))[0].code;
  const pipeOf = (path: string) =>
    `\\\\.\\pipe\\d-engine.${fs.readFileSync(path, "utf8").split(" ")[1]}`;

  it("leads to its listener, also after a rename, and is removed when that closes", async () => {
    const [first, second] = [join(scratch(), "first"), join(scratch(), "second")];
    const server = await listening(greeter(), first);
    expect(await text(net.connect(first))).toBe("hello");
    server.close();
    expect(await errorOf(first)).toBe("ENOENT");
    await listening(greeter(), first);
    fs.renameSync(first, second);
    expect(await text(net.connect(second))).toBe("hello");
  });

  it("refuses connections once its listener is dead, even if a stranger has taken the pipe", async () => {
    const path = join(scratch(), "socket");
    const other = await inOtherProcess(
      `windows.net.createServer(() => {}).listen({ path: ${JSON.stringify(path)} })`,
    );
    await other.kill();
    let connections = 0;
    await listening(
      createServer(() => connections++),
      pipeOf(path),
    );
    expect(await errorOf(path)).toBe("ECONNREFUSED");
    expect(connections).toBe(0);
  });

  it("stops waiting for a silent stranger when the file is no longer held open", async () => {
    const path = join(scratch(), "socket");
    fs.writeFileSync(path, `pipe ${"a".repeat(32)} ${"b".repeat(64)}\n`);
    const fd = fs.openSync(path, "r");
    const stranger = createServer((socket) => {
      socket.resume();
      fs.closeSync(fd);
    });
    await listening(stranger, pipeOf(path));
    expect(await errorOf(path)).toBe("ECONNREFUSED");
  });

  it("is dead in a copy of the directory", async () => {
    const [path, copy] = [join(scratch(), "socket"), join(scratch(), "socket")];
    await listening(greeter(), path);
    fs.writeFileSync(copy, fs.readFileSync(path));
    expect(await errorOf(copy)).toBe("ECONNREFUSED");
  });
});

it("an operation on a file that a scanner has open succeeds once the scanner is done", async () => {
  const path = join(scratch(), "file");
  fs.writeFileSync(path, "data");
  const scanner = await openUnshared(path, fs.constants.O_RDONLY);
  const before = busyFileRetries();
  const renamed = windows.whenFree(() => fs.promises.rename(path, `${path}.new`));
  await expect.poll(busyFileRetries).toBeGreaterThan(before + 2);
  fs.closeSync(scanner!);
  await renamed;
  expect(fs.readFileSync(`${path}.new`, "utf8")).toBe("data");
});

import fs from "node:fs";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import type { KernelLock } from "../../src/platform/platform.ts";
import { platformNamed } from "../../src/platform/this-platform.ts";
import { descriptors } from "../../src/platform/threads/files.ts";
import { isLinux, skipAllIf } from "../../tools/checks/platforms/skips.ts";
import { scratch } from "./scratch.ts";

const O_EXLOCK = 0x20;

function lock(path: string) {
  const directory = { id: "unused", use: <T>(operation: (path: string) => T) => operation(path) };
  return platformNamed("darwin").lock({ lockDirectory: `${path}/lock`, directory });
}

/** Makes `open` honor `O_EXLOCK` as macOS does. Returns the descriptors that it has opened. */
function honorExlock(): readonly number[] {
  const opened: number[] = [];
  const isOpen = (fd: number) => fs.existsSync(`/proc/self/fd/${fd}`);
  const open = async (path: string, flags: number) => {
    expect(flags & O_EXLOCK).toBe(O_EXLOCK);
    // Without O_NONBLOCK, macOS would wait for the holder.
    expect(flags & fs.constants.O_NONBLOCK).not.toBe(0);
    if (opened.some(isOpen)) throw Object.assign(new Error("EAGAIN"), { code: "EAGAIN" });
    opened.push(fs.openSync(path, "r"));
    return opened.at(-1);
  };
  const spy = vi.spyOn(descriptors, "open").mockImplementation(open as never);
  onTestFinished(() => spy.mockRestore());
  return opened;
}

describe("the lock on macOS", () => {
  skipAllIf(!isLinux, "imitates macOS with the /proc and flock of Linux");

  async function expectExclusive(): Promise<void> {
    const folder = scratch();
    const first = await lock(folder);
    expect(first).toMatchObject({ hasFlock: true });
    expect(await lock(folder)).toBe("held");
    (first as KernelLock).release();
    ((await lock(folder)) as KernelLock).release();
  }

  it("is one descriptor, opened with O_EXLOCK", async () => {
    const opened = honorExlock();
    await expectExclusive();
    expect(opened).toHaveLength(2);
  });

  it("falls back to the flock program on a file system that ignores O_EXLOCK", expectExclusive);
});

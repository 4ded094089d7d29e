// @group long
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EmbeddedEngine, SharedEngine } from "d-engine";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { ended, SharedProcesses } from "../../../../test/host/shared-processes.ts";
import { whyNot } from "./machine.ts";
import { SmallDisk } from "./small-disk.ts";

let root: string;
let directory: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "d-engine-strain-"));
  directory = join(root, "data");
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

async function expectCounted(processes: SharedProcesses): Promise<void> {
  await using engine = await SharedEngine.start(directory);
  expect(Number(await engine.client().getString("count"))).toBe(processes.added);
}

describe("processes that share a directory", () => {
  it("resume once the host's disk has free space again", async ({ skip }) => {
    skip(whyNot(["mount"]) !== undefined, whyNot(["mount"]));
    using disk = new SmallDisk(root, 8);
    const settings = { segmentBytes: 65_536, valueBytesMax: 16_384 };
    await using processes = new SharedProcesses(directory, settings);
    const both = [processes.start("count"), processes.start("count")];
    await expect.poll(() => processes.added).toBeGreaterThan(20);

    disk.fill();
    const guest = await SharedEngine.start(directory, settings);
    // The log still has preallocated space, which must be used up first.
    const fill = async (): Promise<never> => {
      for (;;) await guest.client().put("large", Buffer.alloc(16_384));
    };
    await expect(fill()).rejects.toMatchObject({ code: "DISK_FULL", outcome: "rejected" });

    disk.free();
    const before = processes.added;
    await expect.poll(() => processes.added).toBeGreaterThan(before + 20);
    await guest.close();
    for (const child of both) expect(await ended(child, "SIGTERM")).toBe(0);
    await expectCounted(processes);
  });

  it("start and take over on a store that is larger than their cache", async () => {
    const writer = await EmbeddedEngine.start(directory);
    const client = writer.client();
    for (let round = 0; round < 50; round++) {
      await Promise.all(Array.from({ length: 1_000 }, (_, at) => client.put(`key/${at}`, "value")));
    }
    await writer.close();
    await using processes = new SharedProcesses(directory, { cacheBytes: 2 ** 20 });
    const running = [1, 2, 3].map(() => processes.start("count"));
    const untilMoreAreAdded = (): Promise<void> => {
      const before = processes.added;
      return expect.poll(() => processes.added).toBeGreaterThan(before + 20);
    };
    await untilMoreAreAdded();
    const { pid } = processes.having("started").find(({ started }) => started === "host")!;
    const host = running.findIndex((one) => one.pid === pid);
    await ended(running.splice(host, 1)[0]!, "SIGTERM");
    await untilMoreAreAdded();
    for (const child of running) expect(await ended(child, "SIGTERM")).toBe(0);
    await expectCounted(processes);
    expect(processes.errors).toEqual([]);
  });
});

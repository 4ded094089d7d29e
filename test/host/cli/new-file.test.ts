// @group processes
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { writeNewFile } from "../../../src/member/backup/targets/new-file.ts";
import { smallDisk } from "../../server/small-disk.ts";

let folder: string;
let file: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "new-file-"));
  file = join(folder, "backup");
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

describe("writeNewFile", () => {
  it("gives the file its final name only after it is verified, and restricts access to the owner", async () => {
    const checked = await writeNewFile(file, pieces(2), async (path) => {
      expect(readdirSync(folder)).not.toContain("backup");
      return readFileSync(path).length;
    });
    expect(checked).toBe(2 * pieceBytes);
    expect(readdirSync(folder)).toEqual(["backup"]);
    expect(statSync(file).mode & 0o777).toBe(0o600);
  });

  it("leaves no file if verification fails or the input ends early", async () => {
    const refusing = async () => Promise.reject(new Error("not what was sent"));
    await expect(writeNewFile(file, pieces(2), refusing)).rejects.toThrow("not what was sent");
    async function* ending() {
      yield* pieces(1);
      throw new Error("the node is gone");
    }
    await expect(writeNewFile(file, ending(), fine)).rejects.toThrow("the node is gone");
    expect(readdirSync(folder)).toEqual([]);
  });

  it("explains that the parent directory does not exist", async () => {
    await expect(writeNewFile(join(folder, "no", "x"), pieces(1), fine)).rejects.toMatchObject({
      code: "INVALID_REQUEST",
      message: expect.stringMatching(/no\/x: ENOENT; no partial file was left; choose an existing/),
    });
  });

  it("reports a full or unwritable disk and leaves no partial file", async (context) => {
    const disk = smallDisk(1024);
    if (typeof disk === "string") return context.skip(disk);
    using _ = disk;
    const onDisk = join(disk.path, "backup");
    await expect(writeNewFile(onDisk, pieces(20), fine)).rejects.toMatchObject({
      code: "DISK_FULL",
      outcome: "rejected",
      message: expect.stringMatching(/backup: ENOSPC; no partial file was left; free up space or/),
    });
    expect(readdirSync(disk.path)).toEqual([]);
    await writeNewFile(onDisk, pieces(4), fine);
    disk.protect();
    await expect(writeNewFile(`${onDisk}-2`, pieces(1), fine)).rejects.toMatchObject({
      code: "STORAGE_PERMISSION_DENIED",
    });
    expect(readdirSync(disk.path)).toEqual(["backup"]);
  });

  it("removes partial copies left by a killed process, but only copies of the same file", async () => {
    // Import the build output, since the sources would need a loader.
    const built = new URL("../../../src/member/backup/targets/new-file.ts", import.meta.url);
    const script = `
      async function* endless() {
        yield new Uint8Array(1000);
        process.stdout.write("written");
        for await (const _ of process.stdin); // never ends
      }
      const { writeNewFile } = await import(${JSON.stringify(built)});
      await writeNewFile(process.argv[1], endless(), async () => undefined);`;
    const options = ["--input-type=module", "--eval", script, file];
    const child = spawn(process.execPath, options, { stdio: ["pipe", "pipe", "inherit"] });
    await once(child.stdout, "data");
    child.kill("SIGKILL");
    await once(child, "close");
    expect(readdirSync(folder)).toEqual([`backup.${child.pid}.part`]);
    const others = [`backup.${process.ppid}.part`, `backup-2.${child.pid}.part`];
    for (const name of others) writeFileSync(join(folder, name), "");
    await writeNewFile(file, pieces(1), fine);
    expect(readdirSync(folder).sort()).toEqual(["backup", ...others].sort());
  });
});

const pieceBytes = 100_000;
const fine = async (): Promise<void> => undefined;

async function* pieces(count: number): AsyncGenerator<Uint8Array> {
  for (let i = 0; i < count; i++) yield new Uint8Array(pieceBytes).fill(i);
}

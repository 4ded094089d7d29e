import { mkdtemp, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { isWindows } from "../../../../tools/checks/platforms/skips.ts";
import { listenElsewhere } from "./lock-pointer.ts";
import { fitsSocket } from "./socket-path.ts";

it("limits socket paths to 103 bytes, as macOS does", ({ skip }) => {
  skip(isWindows, "a socket file on Windows may have any path");
  expect([fitsSocket("x".repeat(103)), fitsSocket("x".repeat(104))]).toEqual([true, false]);
  expect(fitsSocket("ü".repeat(52))).toBe(false);
});

it("explains the fix and leaves no files when no candidate directory supports sockets", async () => {
  const directory = await mkdtemp(join(tmpdir(), "pointer-"));
  onTestFinished(() => rm(directory, { recursive: true }));
  const refused = Object.assign(new Error("listen"), { code: "ENOTSUP" });
  const listening = listenElsewhere(join(directory, "a"), () => Promise.reject(refused), refused);
  await expect(listening).rejects.toMatchObject({
    code: "INVALID_REQUEST",
    message: expect.stringMatching(/cannot create a Unix socket .*\(ENOTSUP\).*TMPDIR/),
  });
  expect(await readdir(directory)).toEqual([]);
});

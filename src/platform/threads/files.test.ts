import fs from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { scratch } from "../../../test/platform/scratch.ts";
import { descriptors, files } from "./files.ts";

it("removes a folder only with recursive, and force forgives only a missing path", async () => {
  const folder = await files.mkdtemp(join(scratch(), "a"));
  await files.writeFile(join(folder, "file"), "text");
  await expect(files.rm(folder, { force: true })).rejects.toMatchObject({ syscall: "unlink" });
  await files.rm(folder, { recursive: true });
  await expect(files.rm(folder)).rejects.toMatchObject({ code: "ENOENT" });
  await files.rm(folder, { force: true });
});

it("closes the descriptors that it opens", async () => {
  const path = join(scratch(), "file");
  await files.writeFile(path, "text");
  const [small, fd] = [await files.open(path, "r"), await descriptors.open(path, "r")];
  const { ino, size } = await small.stat();
  expect([await small.readFile("utf8"), size]).toEqual(["text", 4]);
  await Promise.all([small.close(), descriptors.close(fd)]);
  // Another thread may have got the number again.
  const isOpen = (one: number) =>
    new Promise((resolve) => fs.fstat(one, (_, stats) => resolve(stats?.ino === ino)));
  expect([await isOpen(small.fd), await isOpen(fd)]).toEqual([false, false]);
});

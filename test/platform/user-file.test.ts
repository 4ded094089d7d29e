import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import {
  type FileFormat,
  readUserFile,
  readUserFileSync,
} from "../../src/platform/user-files/user-file.ts";
import { userText } from "../../src/platform/user-files/user-text.ts";
import { isWindows } from "../../tools/checks/platforms/skips.ts";
import { scratch } from "./scratch.ts";

const format: FileFormat<string> = { what: "a note", bytesMax: 100_000, parse: userText };

describe.each([
  { name: "readUserFile", read: (path: string) => readUserFile(path, format) },
  { name: "readUserFileSync", read: async (path: string) => readUserFileSync(path, format) },
])("$name", ({ read }) => {
  it("reads a file up to the limit, and names an unusable one with the cause", async () => {
    const folder = scratch();
    const path = join(folder, "note");
    await expect(read(path)).rejects.toThrow(
      `${path} cannot be read (no such file); specify a note`,
    );
    await expect(read(folder)).rejects.toThrow(`${folder} is a directory`);
    writeFileSync(path, "ü", "latin1");
    await expect(read(path)).rejects.toThrow(`${path} is not valid text: invalid UTF-8 (line 1`);
    const text = "0123456789".repeat(10_000);
    writeFileSync(path, text);
    expect(await read(path)).toBe(text);
    writeFileSync(path, `${text}!`);
    await expect(read(path)).rejects.toThrow(`${path} is too large (limit 100000 bytes)`);
  });

  it.skipIf(isWindows)("stops reading a device at the limit (needs Unix)", async () => {
    await expect(read("/dev/zero")).rejects.toThrow("/dev/zero is too large");
  });
});

import { mkdirSync, realpathSync, symlinkSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { createServer } from "node:net";
import { join } from "node:path";
import { it } from "vitest";
import { filesSync } from "../../src/platform/threads/files-sync.ts";
import { listening, scratch } from "./scratch.ts";

it.for(["stat", "lstat", "rm"] as const)(
  "lets the application resolve a linked package after %s has met a socket",
  async (call, { expect, skip }) => {
    skip(process.platform === "win32", "needs sockets in the file system");
    const folder = realpathSync(scratch());
    const { resolve } = createRequire(join(folder, "main.js"));
    mkdirSync(join(folder, "real"));
    for (const name of ["early.js", "late.js"]) writeFileSync(join(folder, "real", name), "");
    symlinkSync("real", join(folder, "link"));
    await listening(createServer(), join(folder, "socket"));
    // Node.js takes the faulty shortcut only at a folder that it has resolved before.
    resolve("./real/early.js");
    filesSync[call](join(folder, "socket"));
    expect(resolve("./link/late.js")).toBe(join(folder, "real", "late.js"));
  },
);

/** Runs before each test file of the groups that start nodes, and sets what those inherit. */
import { readFileSync, statfsSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "vitest";

const memoryFolder = "/dev/shm";
const freeBytesMin = 4 * 2 ** 30;

/** Files that download packages, and need the certificates that the machine has set. */
const downloads = /\/tools\/(?:build|checks\/(?:packages|platforms))\//;
/** Files that install packages, or are about disks or inode numbers, which a tmpfs never reuses. */
const needsDisk =
  /\/(?:build|checks\/(?:packages|platforms)|crash-test|disks|directories|ownership)\/|\/(?:lost-)?directory[\w-]*\.test/;
/** A run before a release uses the disk for these too, because the directory lock depends on the file system. */
const triesDisk = /\/tools\/checks\//;
/** Files that measure memory or time, or are about how the package is built and loaded. */
const needsPlainStart = /\/(?:bench|leaks|tools\/build|tools\/checks\/(?:packages|platforms))\//;
const codeCache = join(import.meta.dirname, "..", "checks", "code-cache", "preload.cjs");

function hasRoomInMemory(): boolean {
  if (process.platform !== "linux") return false;
  const mounts = readFileSync("/proc/mounts", "utf8").split("\n");
  const mount = mounts.filter((line) => line.includes(` ${memoryFolder} tmpfs rw`)).at(-1);
  if (mount === undefined || mount.includes("noexec")) return false;
  const { bavail, bsize } = statfsSync(memoryFolder);
  return bavail * bsize >= freeBytesMin;
}

// A worker runs many files, so the first one saves the original values.
const { env } = process;
env.ORIGINAL_TMPDIR ??= tmpdir();
env.ORIGINAL_CA_CERTS ??= env.NODE_EXTRA_CA_CERTS ?? "";
env.ORIGINAL_NODE_OPTIONS ??= env.NODE_OPTIONS ?? "";

const path = expect.getState().testPath ?? "";
const isOnDisk = needsDisk.test(path) || (Boolean(env.BEFORE_RELEASE) && triesDisk.test(path));
// A shared disk can stall for longer than an election timeout.
const isInMemory = !isOnDisk && hasRoomInMemory();
env.TMPDIR = isInMemory ? memoryFolder : env.ORIGINAL_TMPDIR;
// With extra certificates, Node.js parses its whole root store at each start.
env.NODE_EXTRA_CA_CERTS = downloads.test(path) ? env.ORIGINAL_CA_CERTS : "";
if (env.ORIGINAL_CA_CERTS !== "") env.npm_config_cafile ??= env.ORIGINAL_CA_CERTS;
const preload = needsPlainStart.test(path) ? "" : ` --require ${JSON.stringify(codeCache)}`;
env.NODE_OPTIONS = env.ORIGINAL_NODE_OPTIONS + preload;
// A forked program starts as a user's does, without the options of this worker.
process.execArgv = [];

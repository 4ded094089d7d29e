import { spawnSync } from "node:child_process";
import { mkdtempSync, rmdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

/** A small, separately mounted file system. */
export interface SmallDisk extends Disposable {
  readonly path: string;
  /** Makes the file system read-only. */
  protect(): void;
}

/** Mounts a tmpfs of `kibibytes`. Returns the error message if this machine does not allow it. */
export function smallDisk(kibibytes: number): SmallDisk | string {
  const path = mkdtempSync(join(tmpdir(), "small-disk-"));
  const problem = run("mount", "-t", "tmpfs", "-o", `size=${kibibytes}k`, "tmpfs", path);
  if (problem !== undefined) {
    rmdirSync(path);
    return problem;
  }
  return {
    path,
    protect() {
      const refused = run("mount", "-o", "remount,ro", path);
      if (refused !== undefined) throw new Error(refused);
    },
    [Symbol.dispose]() {
      const refused = run("umount", path);
      if (refused !== undefined) throw new Error(refused);
      rmdirSync(path);
    },
  };
}

/** Runs a command and returns a one-line error if it fails. */
function run(command: string, ...args: readonly string[]): string | undefined {
  const { status, stderr, error } = spawnSync(command, args, { encoding: "utf8" });
  if (status === 0) return undefined;
  return `${command} ${args.join(" ")}: ${error?.message ?? stderr.trim()}`;
}

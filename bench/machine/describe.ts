import { spawnSync } from "node:child_process";
import { cpus, release, totalmem } from "node:os";

/** The hardware and software that a run used. */
export interface MachineFacts {
  readonly node: string;
  readonly system: string;
  readonly processor: string;
  readonly processors: number;
  readonly memoryGiB: number;
}

export function describeMachine(): MachineFacts {
  return {
    node: process.version,
    system: `${process.platform} ${release()} ${process.arch}`,
    processor: cpus()[0]?.model.trim() ?? "unknown",
    processors: cpus().length,
    memoryGiB: Math.round(totalmem() / 2 ** 30),
  };
}

/** The current commit, with `+` if the tree is dirty. `undefined` outside a Git checkout. */
export function describeCommit(): string | undefined {
  const { status, stdout } = spawnSync("git", ["describe", "--always", "--dirty=+"], {
    encoding: "utf8",
  });
  return status === 0 ? stdout.trim() : undefined;
}

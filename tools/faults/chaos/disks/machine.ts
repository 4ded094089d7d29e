import { spawnSync } from "node:child_process";
import type { Need } from "./scenario.ts";

/** Returns why this machine cannot meet `needs`, or `undefined` if it can. */
export function whyNot(needs: readonly Need[]): string | undefined {
  for (const need of needs) {
    reasons[need] ??= probes[need]() ?? "";
    if (reasons[need] !== "") return reasons[need];
  }
  return undefined;
}

const reasons: Partial<Record<Need, string>> = {};

const probes: Readonly<Record<Need, () => string | undefined>> = {
  strace: () => {
    // strace may be installed but not permitted to trace, as in many containers.
    const { status } = spawnSync("strace", ["-o", "/dev/null", "-e", "trace=none", "true"]);
    if (status === 0 && process.getuid?.() === 0) return undefined;
    return "needs Debian's strace, and root to attach it";
  },
  mount: () => {
    const { status } = spawnSync("unshare", ["-m", "mount", "-t", "tmpfs", "none", "/mnt"]);
    return status === 0 ? undefined : "needs root and permission to mount a tmpfs";
  },
};

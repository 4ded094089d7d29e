import { spawnSync } from "node:child_process";

/**
 * Goes before a command: it runs in a network without any way out, with processes and mounts of its
 * own. All that it starts and makes ends with it, network namespaces and bridges too: `ip` keeps the
 * names of its namespaces in a folder that is another one there. `resolvConf` is a file.
 */
export function isolated(resolvConf: string): string[] {
  const enter = [
    "mkdir -p /run/netns",
    "mount -t tmpfs none /run/netns",
    'mount --bind "$1" /etc/resolv.conf',
    "ip link set lo up",
    'shift && exec "$@"',
  ].join(" && ");
  const unshare = "unshare --net --mount --uts --pid --fork --kill-child --mount-proc".split(" ");
  return [...unshare, "sh", "-c", enter, "pods", resolvConf];
}

/** Why this machine cannot do that, or make networks in there; `undefined` when it can. */
export function whyNoPods(): string | undefined {
  if (process.platform !== "linux") return "needs network namespaces of Linux";
  const attempt = "ss -h && ip netns add pod && ip link add pod type bridge";
  const [command, ...args] = [...isolated("/dev/null"), "sh", "-c", attempt];
  const { status, error, stderr } = spawnSync(command!, args, { encoding: "utf8" });
  if (status === 0) return undefined;
  const why = (error?.message ?? stderr).trim().split("\n").at(-1);
  return `needs root, and the tools ip, ss and unshare, to make network namespaces: ${why}`;
}

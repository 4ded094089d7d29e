import { spawnSync } from "node:child_process";

/**
 * Returns a command prefix that runs the command in private network, PID and mount namespaces, with
 * the file `resolvConf` as /etc/resolv.conf. All child processes, network namespaces and bridges
 * disappear when the command exits, because /run/netns is private too.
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

/** Returns why this machine cannot create nested network namespaces, or `undefined` if it can. */
export function whyNoPods(): string | undefined {
  if (process.platform !== "linux") return "needs Linux network namespaces";
  const attempt = "ss -h && ip netns add pod && ip link add pod type bridge";
  const [command, ...args] = [...isolated("/dev/null"), "sh", "-c", attempt];
  const { status, error, stderr } = spawnSync(command!, args, { encoding: "utf8" });
  if (status === 0) return undefined;
  const why = (error?.message ?? stderr).trim().split("\n").at(-1);
  return `needs root, ip, ss and unshare to create network namespaces: ${why}`;
}

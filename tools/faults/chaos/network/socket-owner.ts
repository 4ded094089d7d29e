import { readdirSync, readFileSync, readlinkSync } from "node:fs";

/**
 * Finds which process owns the TCP socket with a given local port on 127.0.0.1, by matching inodes
 * from /proc/net/tcp with the processes' open files. Linux only.
 *
 * A restarted node gets many connections at once. They share one scan of a few milliseconds,
 * because a scan per connection would outlast the callers' timeouts.
 */
export class SocketOwners {
  #wanted: { readonly port: number; readonly found: (pid: number | undefined) => void }[] = [];
  readonly #pids: () => Iterable<number>;

  constructor(pids: () => Iterable<number>) {
    this.#pids = pids;
  }

  /** Resolves with the owner's PID, or `undefined` if no process owns the socket. */
  ownerOf(port: number): Promise<number | undefined> {
    return new Promise((found) => {
      this.#wanted.push({ port, found });
      if (this.#wanted.length === 1) setImmediate(() => this.#scan());
    });
  }

  #scan(): void {
    const wanted = this.#wanted;
    this.#wanted = [];
    const inodes = inodesOf(new Set(wanted.map(({ port }) => hexPort(port))));
    const owners = ownersOf(new Set([...inodes.values()].map(linkTo)), this.#pids());
    for (const { port, found } of wanted) {
      const inode = inodes.get(hexPort(port));
      found(inode === undefined ? undefined : owners.get(linkTo(inode)));
    }
  }
}

const hexPort = (port: number): string => port.toString(16).toUpperCase().padStart(4, "0");
const linkTo = (inode: string): string => `socket:[${inode}]`;

/** Maps each local port to its socket's inode. */
function inodesOf(ports: ReadonlySet<string>): Map<string, string> {
  const inodes = new Map<string, string>();
  for (const [table, address] of [
    ["/proc/net/tcp", "0100007F"],
    ["/proc/net/tcp6", "0000000000000000FFFF00000100007F"],
  ] as const) {
    for (const line of readFileSync(table, "latin1").split("\n")) {
      const fields = line.trim().split(/\s+/);
      const [local, port] = fields[1]?.split(":") ?? [];
      const inode = fields[9];
      if (local !== address || port === undefined || !ports.has(port)) continue;
      if (inode !== undefined && inode !== "0") inodes.set(port, inode);
    }
  }
  return inodes;
}

/** Maps each socket link to the PID that has it open. */
function ownersOf(links: ReadonlySet<string>, pids: Iterable<number>): Map<string, number> {
  const owners = new Map<string, number>();
  for (const pid of pids) {
    const names = unlessGone(() => readdirSync(`/proc/${pid}/fd`)) ?? [];
    for (const name of names) {
      const link = unlessGone(() => readlinkSync(`/proc/${pid}/fd/${name}`));
      if (link !== undefined && links.has(link)) owners.set(link, pid);
    }
    if (owners.size === links.size) break;
  }
  return owners;
}

/** Processes may exit, and files may close, during a scan. */
function unlessGone<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENOENT" || code === "ESRCH") return undefined;
    throw error;
  }
}

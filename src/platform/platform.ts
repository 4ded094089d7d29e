import type { IpcNetConnectOpts, Server, Socket } from "node:net";

/** The operations and limits that differ between operating systems. */
export interface Platform {
  /** The open flag that makes each write durable. Without one, a sync must follow each write. */
  readonly dataSyncFlag: number | undefined;
  /** Whether `/proc` describes processes and their descriptors, as on Linux. */
  readonly hasProc: boolean;
  /**
   * Whether an open descriptor identifies a file without getting in anyone's way. On Windows, it
   * keeps other processes from replacing the file.
   */
  readonly pinsByDescriptor: boolean;
  /** A directory that all users can write to, and that a reboot or a cleanup job may empty. */
  readonly sharedTemp: string | undefined;
  /**
   * Returns a value that a file keeps through renames and reboots, but that its copies do not
   * have. Returns `undefined` if the file system has no such value.
   */
  fileOrigin(stats: { readonly ino: number; readonly birthtimeMs: number }): string | undefined;
  /**
   * Whether `fileOrigin` is only the change time, which `chown` and `chmod` advance. Node.js reports
   * that as the birth time where it cannot call `statx`.
   */
  originIsChangeTime(stats: FileTimes): boolean;
  /** Opens a directory for `fsync`. Resolves to `undefined` if its file system has no such sync. */
  openForSync(directory: string): Promise<number | undefined>;
  /** Runs one file operation, and retries it for a limited time while the file is busy. */
  whenFree<T>(operation: () => Promise<T>): Promise<T>;
  /** Like `whenFree`, but blocks, and therefore gives up much sooner. */
  whenFreeSync<T>(operation: () => T): T;
  /** Locks a data directory. Rejects if the process is out of descriptors. */
  lock(target: LockTarget): Promise<KernelLock | "held">;

  /** Sockets that have a path in the file system, and that only its readers can reach. */
  readonly net: LocalNet;
  /** Whether such a socket is a regular file, which fits any directory and can be copied. */
  readonly socketsAreFiles: boolean;
  /** The longest path that `net` accepts. */
  readonly socketPathBytesMax: number;
  /** Whether only the socket of a dead process refuses connections. */
  readonly refusalProvesDeath: boolean;

  /** The signals by which a user or a supervisor asks a program to stop. */
  readonly stopSignals: readonly StopSignal[];
  /** Whether there are process groups, job control, and signals that a child can handle. */
  readonly hasProcessGroups: boolean;
  /** What to do about an unresponsive process. */
  readonly stalledAdvice: string;
  /** Why a process may not connect to the socket of another user's process, and what to do. */
  readonly otherUserAdvice: string;
  /** What to do about an unknown process that has locked `dataDir`. */
  lockedAdvice(dataDir: string): string;
}

export interface FileTimes {
  readonly birthtimeMs: number;
  readonly ctimeMs: number;
}

export type StopSignal = "SIGINT" | "SIGTERM" | "SIGBREAK" | "SIGHUP";

/** The part of `node:net` that deals with Unix sockets. */
export interface LocalNet {
  connect(target: string | IpcNetConnectOpts): Socket;
  createServer(onConnection: (socket: Socket) => void): Server;
}

export interface LockTarget {
  /** The `lock` folder of the data directory, which must exist. */
  readonly lockDirectory: string;
  /** The data directory. Without it, a system that locks the directory itself locks nothing. */
  readonly directory?: {
    /** Its device and inode. */
    readonly id: string;
    use<T>(operation: (path: string) => Promise<T>): Promise<T>;
  };
}

/** A lock that the kernel holds for this process until it is released or the process dies. */
export interface KernelLock {
  /** Whether the lock excludes every other process on this machine, as `flock(2)` does. */
  readonly hasFlock: boolean;
  release(): void;
}

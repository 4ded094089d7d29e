import { constants, type RmOptions, type StatSyncOptions } from "node:fs";
import type { FileKind, Inode, OpenFile } from "./files.ts";
import { partial, systemError } from "./system-error.ts";
import type { Thread } from "./thread.ts";
import { EPOCH_MS } from "./timers.ts";

const { O_RDONLY, O_WRONLY, O_RDWR, O_CREAT, O_EXCL, O_TRUNC, O_APPEND, O_DSYNC } = constants;
/** Takes a `flock` on macOS. */
const O_EXLOCK = 0x20;
const namedFlags: Readonly<Record<string, number>> = {
  r: O_RDONLY,
  "r+": O_RDWR,
  w: O_WRONLY | O_CREAT | O_TRUNC,
  wx: O_WRONLY | O_CREAT | O_EXCL,
  a: O_WRONLY | O_CREAT | O_APPEND,
};

type Flags = string | number;
type FileOptions = BufferEncoding | { readonly encoding?: BufferEncoding; readonly flag?: Flags };

/** Returns the synchronous part of `node:fs` that d-engine uses, for one thread. */
export function fsModule(thread: Thread, closesFilesAtEnd: boolean) {
  const counted = <Call extends (...args: never[]) => unknown>(call: Call) =>
    ((...args) => {
      thread.process.enterKernel(thread);
      return call(...args);
    }) as Call;
  const calls = {
    ...fileCalls(thread, descriptorsOf(thread, closesFilesAtEnd)),
    ...pathCalls(thread),
  };
  const entries = Object.entries(calls).map(([name, call]) => [name, counted(call)] as const);
  const realpathSync = Object.assign(counted(calls.realpathSync), {
    native: counted(calls.realpathSync),
  });
  return partial("node:fs", { ...Object.fromEntries(entries), realpathSync, constants });
}

function create({ process, nowMs }: Thread, path: string, kind: FileKind, syscall: string): Inode {
  const { files, onDiskWrite } = process.machine;
  if (files.find(process, path) !== undefined) throw systemError("EEXIST", syscall, path);
  const inode = files.add(...files.parentOf(process, path, syscall), kind, nowMs);
  onDiskWrite?.(inode);
  return inode;
}

function descriptorsOf(thread: Thread, closesFilesAtEnd: boolean) {
  const { process } = thread;
  const { machine, descriptors } = process;
  const { files } = machine;

  const opened = (fd: number, syscall: string): OpenFile => {
    const file = descriptors.get(fd);
    if (file === undefined) throw systemError("EBADF", syscall);
    return file;
  };

  const open = (path: string, given: Flags = "r"): number => {
    const flags = typeof given === "number" ? given : namedFlags[given]!;
    const found = process.procFile(path) ?? files.find(process, path);
    const isNew = (flags & O_EXCL) !== 0 || ((flags & O_CREAT) !== 0 && found === undefined);
    const inode = isNew
      ? create(thread, path, "file", "open")
      : (found ?? files.get(process, path, "open"));
    if (inode.kind === "socket") throw systemError("ENXIO", "open", path);
    const file = { inode, flags, position: 0 };
    if (machine.traits.platform === "darwin" && machine.traits.hasFlock && flags & O_EXLOCK) {
      if (inode.lockedBy !== undefined) throw systemError("EAGAIN", "open", path);
      inode.lockedBy = file;
    }
    if (flags & O_TRUNC) inode.resize(0);
    if (flags & (O_WRONLY | O_RDWR)) machine.onOpenForWriting?.(process, inode.path);
    const fd = process.addDescriptor(file);
    if (closesFilesAtEnd) owned.add(file);
    return fd;
  };

  const close = (fd: number): void => {
    owned.delete(opened(fd, "close"));
    process.closeDescriptor(fd);
  };

  const owned = new Set<OpenFile>();
  thread.cleanups.add(() => {
    for (const [fd, file] of descriptors) if (owned.has(file)) process.closeDescriptor(fd);
  });

  const withFile = <T>(file: string | number, flags: Flags, use: (fd: number) => T): T => {
    if (typeof file === "number") return use(file);
    const fd = open(file, flags);
    try {
      return use(fd);
    } finally {
      close(fd);
    }
  };

  return { opened, open, close, withFile };
}

/** The calls that open a file. */
function fileCalls(
  thread: Thread,
  { opened, open, close, withFile }: ReturnType<typeof descriptorsOf>,
) {
  const { process } = thread;
  const { machine } = process;

  const sync = ({ inode }: OpenFile, syscall: string): void => {
    machine.onDiskWrite?.(inode);
    thread.spend(machine.traits.syncMs * process.random.uniform(0.5, 1.5));
    if (!process.failsNextSync) return;
    process.failsNextSync = false;
    throw systemError("EIO", syscall);
  };

  const write = (fd: number, bytes: Uint8Array, position: number | null | undefined): number => {
    const file = opened(fd, "write");
    const at = file.flags & O_APPEND ? file.inode.size : (position ?? file.position);
    file.inode.write(at, bytes);
    file.inode.changedMs = thread.nowMs;
    if (typeof position !== "number") file.position = at + bytes.length;
    if (file.flags & O_DSYNC) sync(file, "write");
    else machine.onDiskWrite?.(file.inode);
    return bytes.length;
  };

  return {
    openSync: open,
    closeSync: close,
    fstatSync: (fd: number, options?: StatSyncOptions) =>
      statsOf(opened(fd, "fstat").inode, options),
    fsyncSync: (fd: number) => sync(opened(fd, "fsync"), "fsync"),
    readSync(fd: number, target: Uint8Array, at: number, length: number, position: number) {
      const bytes = opened(fd, "read").inode.read(position, length);
      target.set(bytes, at);
      return bytes.length;
    },
    writeSync: (
      fd: number,
      data: string | Uint8Array,
      at = 0,
      length?: number,
      position?: number,
    ) =>
      typeof data === "string"
        ? write(fd, Buffer.from(data), at)
        : write(fd, data.subarray(at, at + (length ?? data.length)), position),
    readFileSync: (file: string | number, options: FileOptions = {}) =>
      withFile(file, "r", (fd) => {
        const bytes = opened(fd, "read").inode.read(0, Number.POSITIVE_INFINITY);
        const encoding = typeof options === "string" ? options : options.encoding;
        return encoding === undefined ? Buffer.from(bytes) : bytes.toString(encoding);
      }),
    writeFileSync(file: string | number, data: string, options: FileOptions = {}) {
      const flags = typeof options === "string" ? "w" : (options.flag ?? "w");
      withFile(file, flags, (fd) => write(fd, Buffer.from(data), undefined));
    },
  };
}

function pathCalls(thread: Thread) {
  const { process } = thread;
  const { machine } = process;
  const { files } = machine;

  const stat = (path: string, options?: StatSyncOptions) => {
    const inode = files.find(process, path);
    if (inode === undefined && options?.throwIfNoEntry === false) return undefined;
    return statsOf(inode ?? files.get(process, path, "stat"), options);
  };

  const remove = (path: string, syscall: string): void => {
    const inode = files.get(process, path, syscall);
    if (syscall === "rmdir" && inode.children.size > 0)
      throw systemError("ENOTEMPTY", syscall, path);
    machine.onDiskWrite?.(inode);
    inode.unlink();
  };

  return {
    statSync: stat,
    lstatSync: stat,
    realpathSync: (path: string) => files.get(process, path, "realpath").path || "/",
    existsSync: (path: string) => files.find(process, path) !== undefined,
    statfsSync: () => ({ bsize: 4_096, blocks: 2 ** 24, bfree: 2 ** 23, bavail: 2 ** 23 }),
    readdirSync: (path: string) => [...files.get(process, path, "scandir").children.keys()].sort(),
    readlinkSync(path: string) {
      if (machine.traits.platform === "linux" && path.endsWith("/ns/pid")) return "pid:[1]";
      const inode = files.get(process, path, "readlink");
      return inode.isLinked ? inode.path : `${inode.path} (deleted)`;
    },
    mkdirSync: (path: string) => void create(thread, path, "directory", "mkdir"),
    mkdtempSync: (prefix: string) =>
      create(thread, prefix + process.random.uint32().toString(36), "directory", "mkdtemp").path,
    renameSync(from: string, to: string) {
      const inode = files.get(process, from, "rename");
      const [directory, name] = files.parentOf(process, to, "rename");
      machine.onDiskWrite?.(inode);
      directory.link(name, inode);
    },
    unlinkSync: (path: string) => remove(path, "unlink"),
    rmdirSync: (path: string) => remove(path, "rmdir"),
    rmSync(path: string, options?: RmOptions) {
      if (!options?.force || files.find(process, path) !== undefined) remove(path, "rm");
    },
    utimesSync(path: string, _accessedSecs: number, changedSecs: number) {
      const inode = files.get(process, path, "utime");
      inode.changedMs = changedSecs * 1_000 - EPOCH_MS;
      machine.onDiskWrite?.(inode);
    },
    symlinkSync(target: string, path: string) {
      create(thread, path, "link", "symlink").target = target;
    },
    chmodSync: (path: string) => void files.get(process, path, "chmod"),
  };
}

function statsOf(inode: Inode, options: StatSyncOptions | undefined) {
  const number = options?.bigint ? (value: number) => BigInt(Math.floor(value)) : Number;
  return {
    dev: number(1),
    ino: number(inode.number),
    uid: number(1_000),
    gid: number(1_000),
    mode: number(0o700),
    nlink: number(Number(inode.isLinked)),
    size: number(inode.size),
    birthtimeMs: number(EPOCH_MS + inode.bornMs - 1),
    ctimeMs: number(EPOCH_MS + inode.changedMs),
    mtimeMs: number(EPOCH_MS + inode.changedMs),
    mtimeNs: number(inode.changedMs * 1e6),
    isFile: () => inode.kind === "file",
    isDirectory: () => inode.kind === "directory",
    isSocket: () => inode.kind === "socket",
    isFIFO: () => false,
    isSymbolicLink: () => inode.kind === "link",
  };
}

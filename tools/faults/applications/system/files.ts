import type { SimulatedProcess } from "./process.ts";
import type { SimulatedServer } from "./server.ts";
import { systemError } from "./system-error.ts";

export type FileKind = "file" | "directory" | "socket" | "link";

/** A file, directory, socket or symbolic link. It has at most one name. */
export class Inode {
  readonly number: number;
  readonly kind: FileKind;
  readonly bornMs: number;
  readonly children = new Map<string, Inode>();
  parent: Inode | undefined;
  name = "";
  changedMs: number;
  size = 0;
  /** The absolute path that a link leads to. */
  target: string | undefined;
  /** The listener of a socket, until that closes. */
  server: SimulatedServer | undefined;
  /** The open file that holds the `flock`. */
  lockedBy: OpenFile | undefined;
  #bytes = Buffer.alloc(0);

  constructor(number: number, kind: FileKind, nowMs: number) {
    this.number = number;
    this.kind = kind;
    this.bornMs = nowMs;
    this.changedMs = nowMs;
  }

  get path(): string {
    return this.parent === undefined ? this.name : `${this.parent.path}/${this.name}`;
  }

  get isLinked(): boolean {
    return this.parent === undefined || this.parent.children.get(this.name) === this;
  }

  /** Returns a view, which later writes may change. */
  read(position: number, length: number): Buffer {
    return this.#bytes.subarray(position, Math.min(this.size, position + length));
  }

  write(position: number, bytes: Uint8Array): void {
    this.resize(Math.max(this.size, position + bytes.length));
    this.#bytes.set(bytes, position);
  }

  resize(size: number): void {
    if (size > this.#bytes.length) {
      const larger = Buffer.alloc(Math.max(size, 2 * this.#bytes.length));
      larger.set(this.#bytes);
      this.#bytes = larger;
    }
    if (size < this.size) this.#bytes.fill(0, size, this.size);
    this.size = size;
  }

  /** Gives `inode` a name in this directory, and takes its old one away. */
  link(name: string, inode: Inode): void {
    inode.unlink();
    [inode.parent, inode.name] = [this, name];
    this.children.set(name, inode);
  }

  unlink(): void {
    if (this.isLinked) this.parent?.children.delete(this.name);
  }
}

export interface OpenFile {
  readonly inode: Inode;
  readonly flags: number;
  position: number;
}

/** A machine's files. They outlast its processes, and are never damaged. */
export class Files {
  readonly #root: Inode;
  #lastNumber = 1;

  constructor() {
    this.#root = new Inode(1, "directory", 0);
    this.add(this.#root, "tmp", "directory", 0);
  }

  add(directory: Inode, name: string, kind: FileKind, nowMs: number): Inode {
    const inode = new Inode(++this.#lastNumber, kind, nowMs);
    directory.link(name, inode);
    return inode;
  }

  /** Resolves an absolute path, as `process` sees it. A link at its end is not followed. */
  find(process: SimulatedProcess, path: string): Inode | undefined {
    const names = path.split("/");
    let inode: Inode | undefined = this.#root;
    let at = 1;
    if (process.machine.traits.platform === "linux" && path.startsWith("/proc/self/fd/")) {
      inode = process.descriptors.get(Number(names[4]))?.inode;
      at = 5;
    }
    for (; at < names.length && inode !== undefined; at++) {
      if (inode.target !== undefined) inode = this.find(process, inode.target);
      if (names[at] !== "") inode = inode?.children.get(names[at]!);
    }
    return inode;
  }

  /** Like `find`, but throws `ENOENT`. */
  get(process: SimulatedProcess, path: string, syscall: string): Inode {
    const inode = this.find(process, path);
    if (inode === undefined) throw systemError("ENOENT", syscall, path);
    return inode;
  }

  /** Returns the directory that `path` is in, which must exist, and the last name. */
  parentOf(process: SimulatedProcess, path: string, syscall: string): [Inode, string] {
    const slash = path.lastIndexOf("/");
    const directory = this.find(process, path.slice(0, slash + 1));
    if (directory?.kind !== "directory") throw systemError("ENOENT", syscall, path);
    return [directory, path.slice(slash + 1)];
  }
}

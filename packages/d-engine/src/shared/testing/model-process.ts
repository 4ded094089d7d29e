import type { LocalSystem } from "@d-engine/server";
import { type Entry, type ModelMachine, type ProcessState, SystemError } from "./model-machine.js";
import { ModelListener, ModelSocket } from "./model-sockets.js";

/** A process on the model machine, with its open files and its view of the system. */
export class ModelProcess implements ProcessState {
  readonly pid: number;
  readonly system: LocalSystem;
  state: ProcessState["state"] = "runs";
  isOutOfDescriptors = false;
  readonly #machine: ModelMachine;
  readonly #descriptors = new Map<number, string>();
  readonly #listeners: ModelListener[] = [];
  readonly #sockets: ModelSocket[] = [];

  constructor(machine: ModelMachine, pid: number, draw: () => string) {
    this.#machine = machine;
    this.pid = pid;
    machine.processes.set(pid, this);
    this.system = {
      pid,
      platform: machine.platform,
      processExists: (other) => machine.processes.get(other)?.state !== "dead",
      drawName: draw,
      clock: {
        nowMs: () => machine.nowMs,
        wallMs: () => machine.nowMs,
        setTimer: (delayMs, run) => ({ cancel: machine.alarm(this, delayMs, run) }),
        defer: (run) => machine.next(this, run),
      },
      // The model implements only the Node.js APIs that the code under test uses.
      files: this.#files() as unknown as LocalSystem["files"],
      net: this.#net() as unknown as LocalSystem["net"],
    };
  }

  /** Simulates SIGKILL: open sockets close, but their files remain. */
  kill(): void {
    this.state = "dead";
    this.#machine.forget(this);
    for (const listener of this.#listeners) listener.die();
    for (const socket of this.#sockets) {
      if (!socket.isOver) socket.peer?.hangUp(false);
      socket.isOver = true;
    }
  }

  /** On a machine without a kernel lock, every attempt succeeds. */
  takeKernelLock() {
    const machine = this.#machine;
    return this.call(() => {
      if (!machine.hasKernelLock) return { hasFlock: false, release: () => undefined };
      if (machine.kernelLockHolder !== undefined) return "held" as const;
      machine.kernelLockHolder = this;
      const release = (): void => {
        machine.kernelLockHolder = undefined;
      };
      return { hasFlock: true, release };
    });
  }

  /** Runs `effect` as a single-step system call. */
  call<T>(effect: () => T): Promise<T> {
    return this.#machine.call(this, effect);
  }

  /** Resolves a `/proc/self/fd/N/…` path to the real path. */
  #pathOf(path: string): string {
    const [, descriptor, rest] = /^\/proc\/self\/fd\/(\d+)(.*)$/.exec(path) ?? [];
    if (descriptor === undefined) return path;
    const directory = this.#descriptors.get(Number(descriptor));
    if (directory === undefined) throw new SystemError("ENOENT", path);
    return directory + rest;
  }

  #entry(path: string): Entry {
    const entry = this.#machine.entries.get(this.#pathOf(path));
    if (entry === undefined) throw new SystemError("ENOENT", path);
    return entry;
  }

  #file(path: string): Extract<Entry, { kind: "file" }> {
    const entry = this.#entry(path);
    if (entry.kind !== "file") throw new SystemError("ENXIO", path);
    return entry;
  }

  #files() {
    const { entries } = this.#machine;
    const remove = (path: string): boolean => entries.delete(this.#pathOf(path));
    return {
      chmod: (path: string) => this.call(() => void this.#entry(path)),
      lstat: (path: string) => this.call(() => statusOf(this.#entry(path))),
      mkdtemp: (prefix: string) =>
        this.call(() => {
          const made = prefix + this.system.drawName().slice(0, 6);
          entries.set(made, { kind: "directory" });
          return made;
        }),
      open: (path: string) => this.call(() => this.#open(path)),
      readdir: (path: string) =>
        this.call(() => {
          const inside = `${this.#pathOf(path)}/`;
          const names = [...entries.keys()].filter((name) => name.startsWith(inside));
          return names.map((name) => name.slice(inside.length)).sort();
        }),
      readFile: async (path: string) =>
        path.startsWith("/proc/sys/") ? "this boot\n" : this.call(() => this.#file(path).text),
      rename: (from: string, to: string) =>
        this.call(() => {
          const entry = this.#entry(from);
          remove(from);
          entries.set(this.#pathOf(to), entry);
        }),
      rm: (path: string) => this.call(() => void remove(path)),
      rmdir: (path: string) => this.call(() => void remove(path)),
      writeFile: (path: string, text: string, options?: { readonly flag?: string }) =>
        options?.flag === "r+" ? this.#overwrite(path, text) : this.#write(path, text),
    };
  }

  /** Writes over the start of an existing file, without truncating it. */
  async #overwrite(path: string, text: string): Promise<void> {
    const file = await this.call(() => this.#entry(path));
    if (file.kind !== "file") throw new SystemError("ENXIO", path);
    await this.call(() => {
      Object.assign(file, {
        text: text + file.text.slice(text.length),
        mtimeMs: this.#machine.nowMs,
      });
    });
  }

  /** Truncates and writes in separate steps, so a reader may see an empty file. */
  async #write(path: string, text: string): Promise<void> {
    const { entries } = this.#machine;
    const file = await this.call(() => {
      const mtimeMs = this.#machine.nowMs;
      const there = entries.get(this.#pathOf(path));
      if (there?.kind === "socket") throw new SystemError("ENXIO", path);
      const made = there?.kind === "file" ? there : { kind: "file" as const, text: "", mtimeMs };
      entries.set(this.#pathOf(path), made);
      made.text = "";
      return made;
    });
    await this.call(() => Object.assign(file, { text, mtimeMs: this.#machine.nowMs }));
  }

  #open(path: string) {
    const entry = this.#entry(path);
    let fd = 3;
    while (this.#descriptors.has(fd)) fd += 1;
    this.#descriptors.set(fd, this.#pathOf(path));
    return {
      fd,
      stat: () => this.call(() => statusOf(entry)),
      readFile: () => this.call(() => (entry.kind === "file" ? entry.text : "")),
      close: () => this.call(() => void this.#descriptors.delete(fd)),
    };
  }

  #net() {
    return {
      createServer: (accept: (socket: ModelSocket) => void) => {
        const listener = new ModelListener(this.#machine, this, (path) => this.#pathOf(path));
        this.#listeners.push(listener);
        return listener.on("connection", accept);
      },
      connect: (path: string) => {
        const socket = new ModelSocket(this.#machine, this);
        this.#sockets.push(socket);
        socket.arrive(() => this.#connect(socket, path));
        return socket;
      },
    };
  }

  #connect(socket: ModelSocket, path: string): void {
    let entry: Entry;
    try {
      entry = this.#entry(path);
    } catch {
      socket.fail("ENOENT");
      return;
    }
    const listener = entry.kind === "socket" ? entry.listener : undefined;
    if (!listener?.listening || listener.isBacklogFull) {
      socket.fail("ECONNREFUSED");
      return;
    }
    listener.connect(socket);
    socket.arrive(() => socket.emit("connect"));
  }
}

function statusOf(entry: Entry) {
  const mtimeMs = entry.kind === "directory" ? 0 : entry.mtimeMs;
  return { mtimeMs, nlink: 1, isFile: () => entry.kind === "file" };
}

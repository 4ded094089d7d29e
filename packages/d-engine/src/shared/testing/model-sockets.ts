import { EventEmitter } from "node:events";
import { type Life, type ModelMachine, SystemError } from "./model-machine.js";

/** One end of a connection, as `net.Socket` shows it to the code that is explored. */
export class ModelSocket extends EventEmitter {
  readonly #machine: ModelMachine;
  readonly #process: Life;
  /** What the system has for this end, in order. */
  readonly #arriving: (() => void)[] = [];
  peer: ModelSocket | undefined;
  isOver = false;
  isAccepted = false;

  constructor(machine: ModelMachine, process: Life) {
    super();
    this.#machine = machine;
    this.#process = process;
  }

  unref(): this {
    return this;
  }

  resume(): this {
    return this;
  }

  setEncoding(): this {
    return this;
  }

  write(text: string): void {
    const { peer } = this;
    if (this.isOver) return;
    if (peer === undefined || peer.isOver) this.fail("EPIPE");
    else peer.arrive(() => peer.emit("data", text));
  }

  /** Closes this end: the other one learns of it, and this one a moment later. */
  destroy(): this {
    if (this.isOver) return this;
    this.isOver = true;
    this.#machine.next(this.#process, () => this.emit("close"));
    this.peer?.hangUp(false);
    return this;
  }

  fail(code: string): void {
    this.arrive(() => {
      this.isOver = true;
      this.emit("error", new SystemError(code, "a socket"));
      this.emit("close");
    });
  }

  /** The other end is gone. `isAbrupt`: before anybody had accepted the connection there. */
  hangUp(isAbrupt: boolean): void {
    if (isAbrupt) this.fail("ECONNRESET");
    else {
      this.arrive(() => {
        this.emit("end");
        if (this.isOver) return;
        this.isOver = true;
        this.emit("close");
      });
    }
  }

  /** One thing after the other: nothing overtakes on a connection. */
  arrive(what: () => void): void {
    this.#arriving.push(what);
    if (this.#arriving.length === 1) this.#machine.next(this.#process, () => this.#take());
  }

  #take(): void {
    const what = this.#arriving[0]!;
    if (!this.isOver) what();
    this.#arriving.shift();
    if (this.#arriving.length > 0) this.#machine.next(this.#process, () => this.#take());
  }
}

/** A listening socket, as `net.Server` shows it to the code that is explored. */
export class ModelListener extends EventEmitter {
  readonly #machine: ModelMachine;
  readonly #process: Life;
  readonly #pathOf: (path: string) => string;
  readonly #sockets = new Set<ModelSocket>();
  #path: string | undefined;
  #onClosed: (() => void) | undefined;
  listening = false;

  constructor(machine: ModelMachine, process: Life, pathOf: (path: string) => string) {
    super();
    this.#machine = machine;
    this.#process = process;
    this.#pathOf = pathOf;
  }

  unref(): this {
    return this;
  }

  /** Two steps, as it is two calls of the system: in between the socket refuses. */
  listen({ path }: { readonly path: string }, done: () => void): void {
    const machine = this.#machine;
    const bound = machine.call(this.#process, () => {
      const full = this.#pathOf(path);
      if (machine.entries.has(full)) throw new SystemError("EADDRINUSE", path);
      if (machine.socketless.has(full.slice(0, full.lastIndexOf("/")))) {
        throw new SystemError("ENOTSUP", path);
      }
      const entry = { kind: "socket" as const, mtimeMs: machine.nowMs, listener: undefined };
      machine.entries.set(full, entry);
      this.#path = path;
      return entry as { listener: ModelListener | undefined };
    });
    bound.then(
      (entry) =>
        machine.next(this.#process, () => {
          entry.listener = this;
          this.listening = true;
          done();
        }),
      (error: Error) => this.emit("error", error),
    );
  }

  /** As libuv does, which also removes what is at the path that it has bound, whoever that is of. */
  close(done?: () => void): void {
    this.#onClosed = done;
    this.end();
    if (this.#path !== undefined) this.#machine.entries.delete(this.#pathOf(this.#path));
    this.#closeWhenLeft();
  }

  /** Who connected and was not accepted yet is told so; nobody else can connect. */
  end(): void {
    this.listening = false;
    for (const socket of this.#sockets) {
      if (socket.isAccepted) continue;
      socket.isOver = true;
      this.#sockets.delete(socket);
      socket.peer?.hangUp(true);
    }
  }

  /** What the system does with the sockets of a process that has died. */
  die(): void {
    this.end();
    for (const socket of this.#sockets) socket.peer?.hangUp(false);
  }

  /** Only processes that have had the lock get so many connections. */
  get isBacklogFull(): boolean {
    const { platform, entries } = this.#machine;
    const record = entries.get("/data/lock/holder");
    const isHolder = record?.kind === "file" && record.text.includes(`"pid":${this.#process.pid},`);
    return platform === "darwin" && this.#process.state === "frozen" && isHolder;
  }

  /** The other end of a connection that the system has just made. */
  connect(from: ModelSocket): void {
    const socket = new ModelSocket(this.#machine, this.#process);
    socket.peer = from;
    from.peer = socket;
    this.#sockets.add(socket);
    socket.arrive(() => {
      socket.isAccepted = true;
      socket.once("close", () => {
        this.#sockets.delete(socket);
        this.#closeWhenLeft();
      });
      if (this.#process.isOutOfDescriptors) socket.destroy();
      else this.emit("connection", socket);
    });
  }

  #closeWhenLeft(): void {
    const done = this.#onClosed;
    if (done === undefined || this.#sockets.size > 0) return;
    this.#onClosed = undefined;
    this.#machine.next(this.#process, done);
  }
}

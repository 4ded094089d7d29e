import { EventEmitter } from "node:events";
import { type ModelMachine, type ProcessState, SystemError } from "./model-machine.js";

/** One end of a connection, imitating `net.Socket`. */
export class ModelSocket extends EventEmitter {
  readonly #machine: ModelMachine;
  readonly #process: ProcessState;
  /** Events waiting to be delivered to this end, in order. */
  readonly #arriving: (() => void)[] = [];
  peer: ModelSocket | undefined;
  isOver = false;
  isAccepted = false;

  constructor(machine: ModelMachine, process: ProcessState) {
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

  /** Closes this end and notifies the peer. The local `close` event follows in a later step. */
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

  /**
   * Signals that the peer is gone. `isAbrupt` means that it had not yet accepted the connection.
   */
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

  /** Queues an event. Events on one connection are delivered in order. */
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

/** A listening socket, imitating `net.Server`. */
export class ModelListener extends EventEmitter {
  readonly #machine: ModelMachine;
  readonly #process: ProcessState;
  readonly #pathOf: (path: string) => string;
  readonly #sockets = new Set<ModelSocket>();
  #path: string | undefined;
  #onClosed: (() => void) | undefined;
  listening = false;

  constructor(machine: ModelMachine, process: ProcessState, pathOf: (path: string) => string) {
    super();
    this.#machine = machine;
    this.#process = process;
    this.#pathOf = pathOf;
  }

  unref(): this {
    return this;
  }

  /** Binds and listens in separate steps; in between, the socket refuses connections. */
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

  /** Like libuv, also unlinks the bound path, even if another process owns it by now. */
  close(done?: () => void): void {
    this.#onClosed = done;
    this.end();
    if (this.#path !== undefined) this.#machine.entries.delete(this.#pathOf(this.#path));
    this.#closeWhenLeft();
  }

  /** Stops listening and resets connections that have not been accepted yet. */
  end(): void {
    this.listening = false;
    for (const socket of this.#sockets) {
      if (socket.isAccepted) continue;
      socket.isOver = true;
      this.#sockets.delete(socket);
      socket.peer?.hangUp(true);
    }
  }

  /** Closes all connections, as the kernel does when a process dies. */
  die(): void {
    this.end();
    for (const socket of this.#sockets) socket.peer?.hangUp(false);
  }

  /** Only a lock holder receives enough connections to fill its backlog. */
  get isBacklogFull(): boolean {
    const { platform, entries } = this.#machine;
    const record = entries.get("/data/lock/holder");
    const isHolder = record?.kind === "file" && record.text.includes(`"pid":${this.#process.pid},`);
    return platform === "darwin" && this.#process.state === "frozen" && isHolder;
  }

  /** Creates the server side of a new connection. */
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

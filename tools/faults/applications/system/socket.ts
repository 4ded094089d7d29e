import { Duplex } from "node:stream";
import { Handle } from "./handle.ts";
import type { Link } from "./network.ts";
import { systemError } from "./system-error.ts";
import type { Thread } from "./thread.ts";

type Done = (error?: Error | null) => void;

/** Makes a socket pass its bytes to a callback instead of emitting them. */
export interface OnRead {
  readonly buffer: Uint8Array;
  callback(count: number, buffer: Uint8Array): boolean;
}

/** A writer waits while its peer has not read this much, as on Linux. */
const bufferBytes = 212_992;

/** One end of a stream connection, with its kernel buffer. Imitates `net.Socket`. */
export class SimulatedSocket extends Duplex {
  bytesRead = 0;
  bytesWritten = 0;
  readonly #thread: Thread;
  readonly #handle: Handle;
  readonly #onRead: OnRead | undefined;
  #peer: SimulatedSocket | undefined;
  /** The way to the peer, if that is on another machine. */
  #link: Link | undefined;
  /** When the last bytes have left on `#link`. */
  #sentMs = 0;
  readonly #inbox: { readonly writtenMs: number; readonly atMs: number; readonly bytes: Buffer }[] =
    [];
  #unreadBytes = 0;
  /** When the peer stopped sending, and whether it left bytes unread. */
  #end: { readonly atMs: number; readonly isReset: boolean } | undefined;
  #closedMs = Number.POSITIVE_INFINITY;
  #isReading = false;
  #isOpen = false;
  /** A write or shutdown that waits for the connection, or for the peer to read. */
  #waiting: (() => void) | undefined;
  readonly #abandon = (): void => this.closeInKernel();

  constructor(thread: Thread, onRead?: OnRead) {
    super({ allowHalfOpen: false, highWaterMark: 16_384 });
    this.#thread = thread;
    this.#onRead = onRead;
    this.#handle = new Handle(thread);
    thread.cleanups.add(this.#abandon);
  }

  static join(one: SimulatedSocket, other: SimulatedSocket): void {
    one.#peer = other;
    other.#peer = one;
    const [here, there] = [one.#thread.process.machine, other.#thread.process.machine];
    if (here === there) return;
    one.#link = here.network.link(here.number, there.number);
    other.#link = here.network.link(there.number, here.number);
  }

  /** Keeps the thread alive while it connects. */
  connecting(): void {
    this.#handle.isOpen = true;
  }

  /** Starts to read and write, once the connection is established or accepted. */
  open(): void {
    this.#handle.isOpen = true;
    this.#isOpen = true;
    this.#continue();
    // What has arrived so far was ignored, even if the program had begun to read.
    this.#isReading = false;
    this._read();
  }

  ref(): this {
    this.#handle.isReferenced = true;
    return this;
  }

  unref(): this {
    this.#handle.isReferenced = false;
    return this;
  }

  setNoDelay(): this {
    return this;
  }

  setKeepAlive(): this {
    return this;
  }

  destroySoon(): void {
    this.end(() => this.destroy());
  }

  /** Closes the descriptor without any event at this end, as the death of a process does. */
  closeInKernel(isReset = this.#unreadBytes > 0): void {
    if (this.#closedMs < Number.POSITIVE_INFINITY) return;
    this.#thread.cleanups.delete(this.#abandon);
    this.#handle.isOpen = false;
    this.#closedMs = Math.min(this.#thread.nowMs, this.#thread.process.endedMs);
    this.#shutDown(isReset);
    const peer = this.#peer;
    if (peer !== undefined && peer.#waiting !== undefined)
      peer.#thread.deliver(this.#knownClosedMs, () => peer.#continue());
  }

  override _read(): void {
    if (this.#isReading) return;
    this.#isReading = true;
    const nextMs = this.#inbox[0]?.atMs ?? this.#end?.atMs;
    if (nextMs !== undefined) this.#notify(Math.max(nextMs, this.#thread.nowMs));
  }

  override _write(chunk: Buffer, _encoding: string, done: Done): void {
    this.#send(Buffer.from(chunk), done);
  }

  override _writev(chunks: readonly { readonly chunk: Buffer }[], done: Done): void {
    this.#send(Buffer.concat(chunks.map(({ chunk }) => chunk)), done);
  }

  override _final(done: Done): void {
    if (!this.#isOpen) {
      this.#waiting = () => this._final(done);
      return;
    }
    this.#shutDown(false);
    done();
  }

  override _destroy(error: Error | null, done: Done): void {
    this.closeInKernel();
    this.#thread.addImmediate(() => done(error));
  }

  #send(bytes: Buffer, done: Done): void {
    const peer = this.#peer;
    const { nowMs } = this.#thread;
    if (this.#isOpen && peer !== undefined && peer.#knownClosedMs <= nowMs) {
      done(systemError("EPIPE", "write"));
    } else if (!this.#isOpen || peer === undefined || peer.#unreadBytes >= bufferBytes) {
      this.#waiting = () => this.#send(bytes, done);
    } else {
      this.#thread.process.enterKernel(this.#thread);
      const atMs = this.#arrivalMs(nowMs, bytes.length);
      peer.#inbox.push({ writtenMs: nowMs, atMs, bytes });
      peer.#unreadBytes += bytes.length;
      peer.#notify(atMs);
      this.bytesWritten += bytes.length;
      done();
    }
  }

  /** Puts `count` bytes on their way, and returns when they reach the peer. */
  #arrivalMs(nowMs: number, count: number): number {
    if (this.#link === undefined) return nowMs;
    this.#sentMs = this.#link.sentMs(Math.max(nowMs, this.#sentMs), count);
    return this.#sentMs + this.#link.delayMs;
  }

  /** When the peer's kernel learns that this end has closed. */
  get #knownClosedMs(): number {
    return Math.max(this.#closedMs, (this.#link && this.#peer!.#end?.atMs) ?? 0);
  }

  #continue(): void {
    const waiting = this.#waiting;
    this.#waiting = undefined;
    if (!this.destroyed) waiting?.();
  }

  #shutDown(isReset: boolean): void {
    const peer = this.#peer;
    if (peer === undefined || peer.#end !== undefined) return;
    const endedMs = Math.min(this.#thread.nowMs, this.#thread.process.endedMs);
    // A process that was killed in a blocking call never got to the writes after it.
    while ((peer.#inbox.at(-1)?.writtenMs ?? 0) > endedMs) peer.#inbox.pop();
    const atMs = this.#arrivalMs(endedMs, 0);
    peer.#end = { atMs, isReset };
    peer.#notify(atMs);
  }

  #notify(atMs: number): void {
    this.#thread.deliver(atMs + this.#thread.process.wakeUpMs(), this.#receive);
  }

  readonly #receive = (): void => {
    if (!this.#isOpen || !this.#isReading || this.destroyed) return;
    const { nowMs } = this.#thread;
    const late = this.#inbox.findIndex(({ atMs }) => atMs > nowMs);
    const chunks = this.#inbox.splice(0, late === -1 ? this.#inbox.length : late);
    if (chunks.length > 0) this.#take(Buffer.concat(chunks.map(({ bytes }) => bytes)));
    const end = this.#end;
    if (end === undefined || end.atMs > nowMs || this.#inbox.length > 0) return;
    if (chunks.length > 0) return this.#notify(nowMs);
    this.#isOpen = !end.isReset;
    if (end.isReset) this.destroy(systemError("ECONNRESET", "read"));
    else if (!this.readableEnded) {
      this.push(null);
      this.read(0);
    }
  };

  #take(bytes: Buffer): void {
    this.bytesRead += bytes.length;
    this.#unreadBytes -= bytes.length;
    const peer = this.#peer!;
    if (peer.#waiting !== undefined)
      peer.#thread.deliver(this.#thread.nowMs, () => peer.#continue());
    if (this.#onRead === undefined) {
      this.#isReading = false;
      if (this.push(bytes)) this.#isReading = true;
      return;
    }
    const { buffer, callback } = this.#onRead;
    for (let at = 0; at < bytes.length && !this.destroyed; at += buffer.length)
      callback(bytes.copy(buffer, 0, at), buffer);
  }
}

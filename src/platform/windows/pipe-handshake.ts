import { createHmac, randomBytes, timingSafeEqual } from "node:crypto";
import { Socket } from "node:net";
import { errnoOf } from "../../base/errno.ts";
import { realTime } from "../../base/timing/real-time.ts";

/*
 * Both ends of a pipe prove that they know a secret, without revealing it:
 *
 *     client -> server    client nonce
 *     server -> client    server nonce, HMAC(secret, "server", both nonces)
 *     client -> server    HMAC(secret, "client", both nonces)
 *
 * Each part has 32 bytes. The server goes first, so that an impostor gets only a random number.
 */
const partBytes = 32;
export const HANDSHAKE_MS_MAX = 10_000;
export const HANDSHAKES_MAX = 256;

function proof(secret: string, role: "client" | "server", nonces: readonly Buffer[]): Buffer {
  return createHmac("sha256", secret).update(role).update(Buffer.concat(nonces)).digest();
}

export function systemError(code: string, path: string): Error {
  return Object.assign(new Error(`connect ${code} ${path}`), { code, syscall: "connect" });
}

/**
 * The server's side. A connection is dropped if its proof is wrong or late, or if it is the oldest
 * of too many. A real client then connects again.
 */
export class Admissions {
  readonly #onAdmitted: (socket: Socket) => void;
  readonly #waiting = new Set<Socket>();

  constructor(onAdmitted: (socket: Socket) => void) {
    this.#onAdmitted = onAdmitted;
  }

  add(socket: Socket, secret: string): void {
    if (this.#waiting.size === HANDSHAKES_MAX) this.#dropOldest();
    this.#waiting.add(socket);
    const drop = (): void => void socket.destroy();
    const timer = realTime.setTimeout(drop, HANDSHAKE_MS_MAX).unref();
    const forget = (): void => {
      realTime.clearTimeout(timer);
      this.#waiting.delete(socket);
    };
    let expected: Buffer | undefined;
    const onReadable = (): void => {
      const part = socket.read(partBytes) as Buffer | null;
      if (part === null) return;
      if (part.length < partBytes) return drop();
      if (expected === undefined) {
        const own = randomBytes(partBytes);
        expected = proof(secret, "client", [part, own]);
        socket.write(Buffer.concat([own, proof(secret, "server", [part, own])]));
        return onReadable();
      }
      if (!timingSafeEqual(part, expected)) return drop();
      forget();
      socket.off("readable", onReadable).off("close", forget).off("error", drop);
      // A stream leaves paused mode one tick after its last "readable" listener is removed.
      realTime.nextTick(() => this.#onAdmitted(socket));
    };
    socket.unref().on("error", drop).on("close", forget).on("readable", onReadable);
  }

  dropAll(): void {
    while (this.#waiting.size > 0) this.#dropOldest();
  }

  #dropOldest(): void {
    const [oldest] = this.#waiting;
    this.#waiting.delete(oldest!);
    oldest!.destroy();
  }
}

type Done = (error?: Error | null) => void;

/**
 * The client's side. It emits "connect" as soon as the pipe is open, as a Unix socket does even if
 * its listener is suspended. But it sends and delivers nothing until the server has proven itself,
 * and fails with ECONNRESET if the proof is wrong. It fails with EACCES, again like a Unix socket, if
 * the pipe does not admit this account.
 */
export class GuardedSocket extends Socket {
  #path = "";
  #isTrusted = false;
  #received = Buffer.alloc(0);
  #onResponse: ((response: Buffer) => void) | undefined;
  /** A stream has at most one write in progress, and buffers the later ones. */
  #heldWrite: (() => void) | undefined;

  open(path: string, secret: string, onTrusted: () => void): void {
    this.#path = path;
    const own = randomBytes(partBytes);
    this.#onResponse = (response) => {
      const nonces = [own, response.subarray(0, partBytes)];
      const isProven =
        response.length === 2 * partBytes &&
        timingSafeEqual(response.subarray(partBytes), proof(secret, "server", nonces));
      if (!isProven) return void this.destroy(systemError("ECONNRESET", path));
      this.#send(proof(secret, "client", nonces));
      this.#isTrusted = true;
      onTrusted();
      this.#heldWrite?.();
      this.#heldWrite = undefined;
    };
    this.prependOnceListener("connect", () => this.#send(own)).connect(path);
  }

  override destroy(error?: Error): this {
    // libuv translates ERROR_ACCESS_DENIED to EPERM.
    const isDenied = !this.#isTrusted && errnoOf(error) === "EPERM";
    return super.destroy(isDenied ? systemError("EACCES", this.#path) : error);
  }

  override push(chunk: Buffer | null, encoding?: BufferEncoding): boolean {
    if (this.#isTrusted || chunk === null) return super.push(chunk, encoding);
    this.#received = Buffer.concat([this.#received, chunk]);
    if (this.#received.length >= 2 * partBytes) this.#onResponse?.(this.#received);
    return true;
  }

  override _write(chunk: unknown, encoding: BufferEncoding, done: Done): void {
    this.#whenTrusted(() => super._write(chunk, encoding, done));
  }

  override _writev(chunks: { chunk: unknown; encoding: BufferEncoding }[], done: Done): void {
    this.#whenTrusted(() => super._writev!(chunks, done));
  }

  #whenTrusted(write: () => void): void {
    if (this.#isTrusted) write();
    else this.#heldWrite = write;
  }

  #send(part: Buffer): void {
    super._write(part, "buffer" as BufferEncoding, (error) => error && this.destroy(error));
  }
}

import crypto from "node:crypto";
import zlib from "node:zlib";
import type { Call } from "./call-thread.ts";
import { callAsync, ThreadPool } from "./thread-pool.ts";

/** Separate from the threads for files, so that a login never delays a write. */
const pool = new ThreadPool({
  growAfterMs: [20, 200, 200],
  fallBack: (call) => callAsync(call.module === "zlib" ? zlib : crypto, call),
});

/** Like `crypto.scrypt`, but does not wait for the application's work in the pool of Node.js. */
export function scrypt(
  password: Uint8Array,
  salt: Uint8Array,
  bytes: number,
  options: crypto.ScryptOptions,
): Promise<Buffer> {
  return compute("crypto", "scrypt", [exact(password), exact(salt), bytes, options]);
}

/** Like the function `name` of `node:zlib`, but does not wait for the pool of Node.js. */
export function decompress(
  name: "gunzip" | "inflate",
  input: Uint8Array,
  options: zlib.ZlibOptions,
): Promise<Buffer> {
  return compute("zlib", name, [exact(input), options]);
}

/** Like `zlib.gzip` at its fastest level, but does not wait for the pool of Node.js. */
export function gzip(input: Uint8Array): Promise<Buffer> {
  return compute("zlib", "gzip", [exact(input), { level: 1, chunkSize: 256 * 1024 }]);
}

/** Sending a view to a thread would copy its whole buffer. */
function exact(view: Uint8Array): Uint8Array {
  return view.length === view.buffer.byteLength ? view : new Uint8Array(view);
}

async function compute(module: Call["module"], name: string, args: unknown[]): Promise<Buffer> {
  const { buffer, byteOffset, length } = await new Promise<Uint8Array>((resolve, reject) => {
    pool.run({ module, name, args, priority: "normal", resolve, reject });
  });
  return Buffer.from(buffer, byteOffset, length);
}

/*
 * A node may lend its own process the memory for a large command (rule: reused-memory). Whoever keeps
 * a part of a command after it has been applied must copy that part if it has a lender.
 */

/** Smaller commands are never lent. They are too few bytes each to matter to the garbage collector. */
export const LENT_BYTES_MIN = 128 * 1024;

export interface CommandLender {
  /** Returns `count` bytes with any content, or `undefined` if it cannot lend them. */
  lend(count: number): Uint8Array | undefined;
  /**
   * Says that the write of `command` has succeeded, and that its sender will not read it again. Any
   * other command is left to the garbage collector, because it may still be on its way.
   */
  giveBack(command: Uint8Array): void;
}

const lenders = new WeakMap<ArrayBufferLike, CommandLender>();

export function newLentMemory(bytes: number, lender: CommandLender): ArrayBuffer {
  const memory = new ArrayBuffer(bytes);
  lenders.set(memory, lender);
  return memory;
}

/** Returns the lender that may reuse the memory of `bytes`, if there is one. */
export function lenderOf(bytes: Uint8Array): CommandLender | undefined {
  return lenders.get(bytes.buffer);
}

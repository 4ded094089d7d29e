/**
 * Allocates memory for long-lived values. Small values share a chunk, which saves an array for each
 * of millions. A retained value then pins only its chunk, not the file buffer it was read from.
 */
export class ValueMemory {
  #chunk = new Uint8Array(chunkBytes);
  /** Location of the most recently copied value. */
  memory: ArrayBufferLike = this.#chunk.buffer;
  from = 0;
  to = 0;
  #end = 0;

  /** Copies `value` and sets `memory`, `from` and `to` to its new location. */
  copy(value: Uint8Array): void {
    if (value.length * 4 >= chunkBytes) {
      // Do not use `slice`: on a Node.js Buffer it returns a view.
      this.memory = new Uint8Array(value).buffer;
      this.from = 0;
    } else {
      if (this.#end + value.length > chunkBytes) {
        this.#chunk = new Uint8Array(chunkBytes);
        this.#end = 0;
      }
      this.memory = this.#chunk.buffer;
      this.from = this.#end;
      this.#chunk.set(value, this.#end);
      this.#end += value.length;
    }
    this.to = this.from + value.length;
  }
}

/** The same size as the slabs that hold commands. */
const chunkBytes = 8192;

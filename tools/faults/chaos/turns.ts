/** A FIFO mutex for async work. */
export class Turns {
  #last: Promise<unknown> = Promise.resolve();

  async alone<T>(work: () => Promise<T>): Promise<T> {
    const before = this.#last;
    const own = before.then(work);
    this.#last = own.catch(() => undefined);
    return await own;
  }
}

/** Runs asynchronous tasks one at a time, in submission order. */
export class SerialQueue {
  /** Resolves when the last submitted task ends. `undefined` while idle. */
  #last: Promise<void> | undefined;

  /**
   * Runs `task` after all earlier tasks have settled. If the queue is idle, the task starts
   * synchronously. Tasks that it submits run after it.
   */
  take<T>(task: () => Promise<T>): Promise<T> {
    const before = this.#last;
    const { promise: turn, resolve: end } = Promise.withResolvers<void>();
    this.#last = turn;
    const result = before === undefined ? task() : before.then(task);
    const leave = (): void => {
      if (this.#last === turn) this.#last = undefined;
      end();
    };
    // A failure goes to the task's caller and does not affect the next task.
    result.then(leave, leave);
    return result;
  }
}

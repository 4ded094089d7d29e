import type { Thread } from "./thread.ts";

/** A timer, socket or port. It keeps its thread alive while it is open and referenced. */
export class Handle {
  readonly #thread: Thread;
  #isOpen = false;
  #isReferenced = true;

  constructor(thread: Thread) {
    this.#thread = thread;
  }

  get isReferenced(): boolean {
    return this.#isReferenced;
  }

  set isReferenced(isReferenced: boolean) {
    this.#update(this.#isOpen, isReferenced);
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  set isOpen(isOpen: boolean) {
    this.#update(isOpen, this.#isReferenced);
  }

  #update(isOpen: boolean, isReferenced: boolean): void {
    this.#thread.holds +=
      Number(isOpen && isReferenced) - Number(this.#isOpen && this.#isReferenced);
    this.#isOpen = isOpen;
    this.#isReferenced = isReferenced;
  }
}

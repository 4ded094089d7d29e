import type { PendingInstance } from "../../member/node/joining/claim-member-slot.ts";
import { instanceIdOf } from "./node-outside.ts";

/** The directory id that an empty node rejoins with. It survives restarts, but not a wipe. */
export class PendingDirectory implements PendingInstance {
  readonly #nodeId: number;
  readonly #next: () => number;
  #number: number | undefined;

  /** `next` returns an unused directory number. */
  constructor(nodeId: number, next: () => number) {
    this.#nodeId = nodeId;
    this.#next = next;
  }

  get number(): number | undefined {
    return this.#number;
  }

  deleted(): void {
    this.#number = undefined;
  }

  async known(): Promise<string | undefined> {
    return this.#number === undefined ? undefined : instanceIdOf(this.#nodeId, this.#number);
  }

  async draw(): Promise<string> {
    this.#number ??= this.#next();
    return instanceIdOf(this.#nodeId, this.#number);
  }

  async forget(): Promise<void> {
    this.deleted();
  }
}

import type { MembershipConfiguration } from "../../raft/membership/configuration.ts";

/** Tracks the voters that a leader has replaced, until they are members again. */
export class ReplacedVoters {
  /** The index of each awaited voter's removal. */
  readonly #removedAt = new Map<number, number>();
  /** Called when a leader has removed a silent voter, and has yet to add it again. */
  onRemoved: ((leaderId: number) => void) | undefined;

  get missing(): readonly number[] {
    return [...this.#removedAt.keys()];
  }

  /** `applied` is the configuration of the node that logs the message. */
  logged(nodeId: number, message: string, applied: MembershipConfiguration | undefined): void {
    const replaced = /^node (\d+) was silent .* votes in its place(;)?/.exec(message);
    const givenUp = /^cannot add the replaced node (\d+) again: address/.exec(message);
    if (givenUp !== null) this.#removedAt.delete(Number(givenUp[1]));
    if (replaced === null || applied === undefined) return;
    // After the semicolon, a leader that could not record the replacement warns the operator.
    if (replaced[2] === undefined) this.#removedAt.set(Number(replaced[1]), applied.logId.index);
    this.onRemoved?.(nodeId);
  }

  observe({ logId, members }: MembershipConfiguration): void {
    for (const [id, index] of this.#removedAt) {
      const isBack = logId.index > index && members.some((member) => member.id === id);
      if (isBack) this.#removedAt.delete(id);
    }
  }
}

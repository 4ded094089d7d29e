import type { LogIndex } from "../../../../base/ids.ts";
import type { Clock } from "../../../../base/ports/clock.ts";
import type { Entry } from "../../../../raft/entry.ts";
import type { LogStore } from "../../../../raft/ports/log-store.ts";
import type { RaftNode } from "../../../../raft/raft-node.ts";
import {
  type CommandLender,
  LENT_BYTES_MIN,
  newLentMemory,
} from "../../../../wire/codec/lent-commands.ts";

export interface CommandPoolSetup {
  readonly node: Pick<RaftNode, "leadsAlone" | "configuration" | "cachedFrom">;
  readonly log: Pick<LogStore, "copiesEntries">;
  readonly clock: Clock;
}

interface Loan {
  readonly memory: ArrayBuffer;
  readonly configuration: RaftNode["configuration"];
  /** Set once the command has been applied. */
  index: LogIndex | undefined;
}

/** Larger commands get memory of their own. */
const commandBytesMax = 4 * 2 ** 20;
/** Memory that comes back beyond this is left to the garbage collector. */
const freeBytesMax = 16 * 2 ** 20;
/** So is all free memory after this long without a loan. */
const idleMs = 5_000;
/** Sizes are rounded up to this, so that similar commands fit the same memory. */
const unitBytes = 64 * 1024;

/**
 * Reuses the memory of large commands from this process (rule: reused-memory). V8 lets 64 MiB of dead
 * buffers pile up, and then collects the whole heap.
 *
 * A command has three holders: its sender, the state machine and the log. Its memory is reused only if
 * all are known to be done with it when the sender gives it back. The messages to a peer cannot be
 * tracked, so the node must have had no peers since the loan began.
 */
export class CommandPool implements CommandLender {
  readonly #setup: CommandPoolSetup;
  readonly #loans = new WeakMap<Uint8Array, Loan>();
  #free: ArrayBuffer[] = [];
  #freeBytes = 0;
  #lastLoanMs = 0;

  constructor(setup: CommandPoolSetup) {
    this.#setup = setup;
  }

  lend(count: number): Uint8Array | undefined {
    const { node, log, clock } = this.#setup;
    if (count > commandBytesMax || !log.copiesEntries || !node.leadsAlone) return undefined;
    let memory = this.#free.pop();
    this.#freeBytes -= memory?.byteLength ?? 0;
    if (memory === undefined || memory.byteLength < count)
      memory = newLentMemory(Math.ceil(count / unitBytes) * unitBytes, this);
    const command = new Uint8Array(memory, 0, count);
    this.#loans.set(command, { memory, configuration: node.configuration, index: undefined });
    this.#lastLoanMs = clock.nowMs();
    return command;
  }

  entryApplied({ index, payload }: Entry): void {
    if (payload.kind !== "command" || payload.command.length < LENT_BYTES_MIN) return;
    const loan = this.#loans.get(payload.command);
    if (loan !== undefined) loan.index = index;
  }

  giveBack(command: Uint8Array): void {
    const { node } = this.#setup;
    const loan = this.#loans.get(command);
    this.#loans.delete(command);
    // The core evicts only entries that are durable, so the log has copied this one.
    if (loan?.index === undefined || loan.index >= node.cachedFrom) return;
    if (loan.configuration !== node.configuration) return;
    if (this.#freeBytes + loan.memory.byteLength > freeBytesMax) return;
    this.#free.push(loan.memory);
    this.#freeBytes += loan.memory.byteLength;
  }

  tick(): void {
    if (this.#freeBytes === 0 || this.#setup.clock.nowMs() - this.#lastLoanMs < idleMs) return;
    this.#free = [];
    this.#freeBytes = 0;
  }
}

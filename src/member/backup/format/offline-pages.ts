import { realTime } from "../../../base/timing/real-time.ts";
import type { ChangedPages, PagedState, PageStore } from "../../../raft/ports/page-store.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import { Spiller } from "../../node/driver/checkpoints/flush-pages.ts";

/** Bounds the memory and the scratch files of a store that a tool loads or changes. */
export class OfflinePages {
  readonly #state: PagedState;
  readonly #spiller: Spiller;

  /** Call it before anything is applied or restored. */
  constructor(scratch: PageStore, state: PagedState) {
    state.attach(scratch);
    this.#state = state;
    this.#spiller = new Spiller(scratch, state, true);
  }

  /** Writes the changed pages if they have reached their limit. */
  async spillIfDue(pages: ChangedPages): Promise<void> {
    if (this.#spiller.isDue(pages)) await this.#spiller.spill(pages);
  }

  /** Whether `relieve` must be called before the next command. */
  get isFull(): boolean {
    return this.#spiller.isDue(this.#state);
  }

  /** Writes the changed pages, and rewrites the files that commands have left sparse. */
  async relieve(): Promise<void> {
    const state = this.#state;
    await this.#spiller.spill(state);
    const steps = state.clean("busy", Number.POSITIVE_INFINITY);
    if (steps !== undefined) await runSteps(steps, { spiller: this.#spiller, pages: state });
  }
}

/** Runs synchronous steps, and spills `pages` between them when that is due. */
export async function runSteps(
  steps: Iterator<void>,
  output?: { readonly spiller: Pick<Spiller, "isDue" | "spill">; readonly pages: ChangedPages },
): Promise<void> {
  let turnMs = nodeClock.nowMs();
  while (steps.next().done !== true) {
    if (output?.spiller.isDue(output.pages)) await output.spiller.spill(output.pages);
    if (nodeClock.nowMs() - turnMs < sliceMs) continue;
    await nextTurn();
    turnMs = nodeClock.nowMs();
  }
}

/** The holder of a directory's lock must keep showing that it is alive. */
export function nextTurn(): Promise<void> {
  return new Promise((resolve) => realTime.setImmediate(resolve));
}

const sliceMs = 10;

import { isDeepStrictEqual } from "node:util";

/** The state and result that one node produced by applying one entry. */
export interface AppliedState {
  readonly nodeId: number;
  /** How many times the node has started. On every restart, it replays its log. */
  readonly start: number;
  readonly index: number;
  readonly fingerprint: string;
  /** What `apply` returned, or `undefined` for an entry without a command. */
  readonly result: unknown;
}

/**
 * Records the state after each entry from the first node that applies it. Other nodes, and the same
 * node after a restart, must reach the same state.
 */
export class AppliedRecord {
  readonly #first = new Map<number, AppliedState>();

  /** Returns a description of any mismatch with the recorded state. */
  compare(state: AppliedState): string | undefined {
    const first = this.#first.get(state.index);
    if (first === undefined) {
      this.#first.set(state.index, state);
      return undefined;
    }
    if (first.fingerprint !== state.fingerprint) {
      return (
        `entry ${state.index} produced different states: ${shown(first.fingerprint)} on ` +
        `${describeNode(first)}, ${shown(state.fingerprint)} on ${describeNode(state)}`
      );
    }
    if (!isDeepStrictEqual(first.result, state.result)) {
      return (
        `entry ${state.index} had different results: ${shown(String(first.result))} on ` +
        `${describeNode(first)}, ${shown(String(state.result))} on ${describeNode(state)}`
      );
    }
    return undefined;
  }
}

function describeNode({ nodeId, start }: AppliedState): string {
  return start === 1 ? `node ${nodeId}` : `node ${nodeId} (start ${start})`;
}

const shownMax = 200;

function shown(text: string): string {
  return text.length > shownMax ? `"${text.slice(0, shownMax)}…"` : `"${text}"`;
}

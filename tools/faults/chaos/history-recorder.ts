import { createWriteStream, type WriteStream } from "node:fs";
import type { HistoryOperation } from "../../../src/simulator/checkers/history.ts";
import type { Life } from "./chaos-cluster.ts";
import type { RecordedOperation } from "./clients/recorded-operation.ts";

/**
 * Records all operations, in memory for the checker and in a file for debugging and other checkers.
 * Tags eventual reads with the serving process, because they are monotonic only within one
 * incarnation: a restarted node may briefly serve older data.
 */
export class HistoryRecorder {
  readonly operations: HistoryOperation[] = [];
  /** Counts by operation and outcome, such as `put ok` or `get lease fail NOT_LEADER`. */
  readonly counts = new Map<string, number>();
  readonly #file: WriteStream;
  readonly #startNs: bigint;
  readonly #lives: readonly Life[];

  constructor(path: string, startNs: bigint, lives: readonly Life[]) {
    this.#file = createWriteStream(path);
    this.#startNs = startNs;
    this.#lives = lives;
  }

  record(operation: RecordedOperation): void {
    const { node } = operation;
    const named = node === undefined ? operation : { ...operation, node: this.#life(operation) };
    this.operations.push(named);
    this.#file.write(`${JSON.stringify(named)}\n`);
    const { op, level, status, error } = operation;
    const parts = [op, level, status, error].filter((part) => part !== undefined);
    const key = parts.join(" ");
    this.counts.set(key, (this.counts.get(key) ?? 0) + 1);
  }

  count(test: (operation: HistoryOperation) => boolean): number {
    return this.operations.reduce((sum, operation) => sum + (test(operation) ? 1 : 0), 0);
  }

  close(): Promise<void> {
    return new Promise((resolve) => this.#file.end(resolve));
  }

  #life({ node, call, return: end }: RecordedOperation): string {
    const first = this.#livesUntil(Number(node), call);
    const last = this.#livesUntil(Number(node), end ?? call);
    return first === last ? `${node}#${first}` : `${node}#${first}-${last}`;
  }

  #livesUntil(node: number, atNs: number): number {
    return this.#lives.filter(
      (life) => life.node === node && Number(life.startedNs - this.#startNs) <= atNs,
    ).length;
  }
}

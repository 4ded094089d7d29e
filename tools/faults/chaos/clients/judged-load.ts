import { checkHistory } from "../../../../src/simulator/checkers/linearizability.ts";
import { checkFinalState } from "../final-state.ts";
import { HistoryRecorder } from "../history-recorder.ts";
import { keysUntil } from "./key-space.ts";
import type { RecordedOperation } from "./recorded-operation.ts";
import type { Site } from "./site.ts";
import { type SitesOptions, startSites } from "./start-sites.ts";

export interface JudgedLoadOptions extends Omit<SitesOptions, "onOperation"> {
  /** The file that receives the operation history as JSON lines. */
  readonly historyFile: string;
}

const stopTimeoutMs = 30_000;

/** Clients on every host of a cluster, whose operations are recorded and checked at the end. */
export class JudgedLoad implements AsyncDisposable {
  readonly history: HistoryRecorder;
  readonly #options: JudgedLoadOptions;
  #sites: readonly Site<RecordedOperation>[] = [];

  constructor(options: JudgedLoadOptions) {
    const { historyFile, startNs, cluster } = options;
    this.#options = options;
    this.history = new HistoryRecorder(historyFile, startNs, cluster.lives);
  }

  /** Starts the clients. Call once the nodes are reachable. */
  start(): void {
    const onOperation = (operation: RecordedOperation): void => this.history.record(operation);
    this.#sites = startSites({ ...this.#options, onOperation });
  }

  /** Stops all clients and resolves with their failures. */
  async stop(): Promise<string[]> {
    const problems = await Promise.all(this.#sites.map((site) => site.stop(stopTimeoutMs)));
    return problems.filter((problem) => problem !== undefined);
  }

  /**
   * Checks that all nodes converge and that the history is linearizable. Call after the clients
   * have stopped and all faults are healed.
   */
  async verify(): Promise<string[]> {
    const { cluster, network, startNs, keyEpochsMax } = this.#options;
    const nowNs = (): number => Number(process.hrtime.bigint() - startNs);
    const problems = await checkFinalState({
      endpoints: cluster.nodes.map((node) => network.addressOf(node)),
      keys: keysUntil(nowNs(), keyEpochsMax),
      nowNs,
      record: (operation) => this.history.record(operation),
    });
    const verdict = checkHistory(this.history.operations);
    if (verdict.kind !== "ok") problems.push(`${verdict.kind}: ${verdict.explanation}`);
    return problems;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.history.close();
  }
}

import { isEngineError } from "../../../../base/errors.ts";
import type { KnownDamage } from "../../../../raft/ports/page-store.ts";
import type { RaftNode } from "../../../../raft/raft-node.ts";
import type { DriverSetup } from "../driver-setup.ts";

/**
 * Reports damaged pages, and remembers them for the next start (rule: damage-stays-reported). Only a
 * lone node keeps running. A member of a cluster stops, so that clients use an intact copy.
 */
export class DamageMonitor {
  readonly #setup: DriverSetup<unknown>;
  readonly #known: KnownDamage | undefined;
  #isReported = false;
  #isSaved = true;

  /** @throws EngineError `DATA_CORRUPTION` if the recovery of a cluster member has met damage */
  constructor(setup: DriverSetup<unknown>, node: Pick<RaftNode, "configuration">) {
    const { pages, starts } = setup.storage;
    const known = pages && setup.stateMachine.paged?.damage;
    this.#setup = setup;
    this.#known = known;
    if (known === undefined) return;
    known.isTolerated = () => {
      const { members, outgoingVoters } = node.configuration;
      return members.length === 1 && outgoingVoters === undefined;
    };
    if (known.isTolerated()) known.recall(starts?.marks?.damage ?? "");
    else if (known.first !== undefined) throw known.first;
    known.onChange = () => this.#changed();
    this.#changed();
  }

  get count(): number {
    return this.#known?.count ?? 0;
  }

  get report(): string | undefined {
    return this.#known && damageReport(this.#known, this.#setup.damageReporter?.repairCommand);
  }

  /** Records new findings. Call it with each tick, and before the storage closes. */
  save(): void {
    if (this.#isSaved) return;
    this.#isSaved = true;
    const { starts } = this.#setup.storage;
    const damage = this.#known?.encode();
    // The storage logs a failure, and its close waits for the write.
    if (damage !== starts?.marks?.damage) void starts?.mark?.({ damage });
  }

  /** Call it with any error that stops the node. */
  stopping(error: Error): void {
    if (!isEngineError(error, "DATA_CORRUPTION")) return;
    const { damageReporter: reporter } = this.#setup;
    reporter?.stopping(describe(error, ". The engine has stopped", reporter.repairCommand));
  }

  #changed(): void {
    const { logger, damageReporter } = this.#setup;
    const { report } = this;
    this.#isSaved = false;
    if (this.#isReported === (report !== undefined)) return;
    this.#isReported = report !== undefined;
    this.save();
    if (report === undefined) return logger?.info("the store no longer uses any damaged page");
    logger?.error(report);
    damageReporter?.found(report);
  }
}

/** Names the first finding and the remedy. Returns `undefined` if there is no damage. @internal */
export function damageReport(
  { first, count }: KnownDamage,
  command = "d-engine repair",
): string | undefined {
  const more = count > 1 ? ` (${count} pages are damaged)` : "";
  const effect = `${more}. Calls that need the damaged part fail, and so do full backups`;
  return first && describe(first, effect, command);
}

function describe({ message }: Error, effect: string, command: string): string {
  const finding = message.replace(/[;:] run 'd-engine repair'.*/, "");
  return (
    `the stored data needs a repair: ${finding}${effect}. Stop all processes that use the ` +
    `directory, and run \`${command}\` to see what is lost and how to recover`
  );
}

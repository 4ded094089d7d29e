import { isEngineError } from "../../../../base/errors.ts";
import type { LocalSystem } from "../../../../store/storage/node/local-system.ts";
import { errnoOf } from "../../../../store/storage/storage-errors.ts";
import { receiptPath, renewalPath } from "./renewal-file.ts";

export interface RenewalRelaySetup {
  readonly lockDirectory: string;
  readonly system: Pick<LocalSystem, "files" | "clock">;
  /** Renews a lease at the leader. */
  readonly renew: (lease: number) => Promise<unknown>;
  readonly warn: (error: unknown) => void;
}

const lookMs = 500;

/**
 * A member's side of standby renewals. The leader cannot read the member's files, so the member renews
 * a lease whenever its file has changed, and confirms that in a receipt (rule: standby-renewals).
 */
export class RenewalRelay {
  readonly #setup: RenewalRelaySetup;
  /** For each lease, the text that was last relayed. */
  readonly #relayed = new Map<number, string>();
  readonly #underWay = new Set<number>();
  #nextLookMs = 0;

  constructor(setup: RenewalRelaySetup) {
    this.#setup = setup;
  }

  /** Call often. */
  tick(): void {
    const nowMs = this.#setup.system.clock.nowMs();
    if (nowMs < this.#nextLookMs) return;
    this.#nextLookMs = nowMs + lookMs;
    this.#look().catch(this.#report);
  }

  async #look(): Promise<void> {
    const { lockDirectory, system } = this.#setup;
    const names = await system.files.readdir(lockDirectory);
    const leases = names.flatMap((name) => /^\d+(?=\.(renewal|receipt)$)/.exec(name)?.[0] ?? []);
    for (const lease of leases.map(Number)) {
      if (this.#underWay.has(lease)) continue;
      this.#underWay.add(lease);
      void this.#relay(lease)
        .catch(this.#report)
        .finally(() => this.#underWay.delete(lease));
    }
  }

  async #relay(lease: number): Promise<void> {
    const { lockDirectory, system, renew } = this.#setup;
    const { files } = system;
    const path = renewalPath(lockDirectory, lease);
    const receipt = receiptPath(path);
    try {
      const text = await files.readFile(path, "latin1");
      // A read that meets a write could see a mixture of two times.
      if (text === this.#relayed.get(lease) || text !== (await files.readFile(path, "latin1")))
        return;
      await renew(lease);
      this.#relayed.set(lease, text);
      await files.writeFile(`${receipt}.new`, text);
      await files.rename(`${receipt}.new`, receipt);
    } catch (error) {
      if (errnoOf(error) !== "ENOENT" && !isEngineError(error, "LEASE_NOT_FOUND")) throw error;
      this.#relayed.delete(lease);
      await files.rm(receipt, { force: true });
      if (isEngineError(error)) await files.rm(path, { force: true });
    }
  }

  /** Without a leader, the next look tries again. */
  readonly #report = (error: unknown): void => {
    if (!isEngineError(error) && errnoOf(error) !== "ENOENT") this.#setup.warn(error);
  };
}

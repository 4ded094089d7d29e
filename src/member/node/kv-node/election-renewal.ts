import { isEngineError } from "../../../base/errors.ts";
import type { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import type { Lease } from "../../../store/kv/leases/lease.ts";
import type { ExpireCommand } from "../../../wire/codec/kv-command.ts";

export interface ElectionRenewalSetup {
  readonly store: Pick<KvStateMachine, "grantedLease" | "grantedLeasesAfter">;
  /** Proposes a keep-alive, and resolves once it is applied. */
  readonly renew: (id: number) => Promise<unknown>;
  /** Whether the holder of a due lease has renewed it outside the log (rule: standby-renewals). */
  readonly isRenewedOnStandby?: (lease: Lease) => boolean;
}

/** Leases to check per step, which also limits the renewals in flight. */
const leasesPerStep = 1_000;

/**
 * Gives the leases of etcd clients their full TTL again when a leader takes office, as etcd does,
 * because their holders could not renew them during the election (rule: election-renewal).
 */
export class ElectionRenewal {
  readonly #setup: ElectionRenewalSetup;
  readonly #electedMs: number;
  /** The highest lease ID that has been checked, or `undefined` once all have been. */
  #checkedId: number | undefined = 0;
  #isBusy = false;

  /** @param electedMs the cluster time at which this node became the leader */
  constructor(setup: ElectionRenewalSetup, electedMs: number) {
    this.#setup = setup;
    this.#electedMs = electedMs;
  }

  /** Whether `step` has work to do. */
  get isDue(): boolean {
    return this.#checkedId !== undefined && !this.#isBusy;
  }

  /** Renews the next leases. If it rejects, the next step retries those that were not renewed. */
  async step(): Promise<void> {
    if (this.#checkedId === undefined || this.#isBusy) return;
    const leases = this.#setup.store.grantedLeasesAfter(this.#checkedId, leasesPerStep);
    const owed = leases.filter((lease) => this.#isOwed(lease));
    this.#isBusy = true;
    try {
      if (owed.length > 0) await this.#renew(owed);
      this.#checkedId = leases.length < leasesPerStep ? undefined : leases.at(-1)?.id;
    } finally {
      this.#isBusy = false;
    }
  }

  /**
   * Proposes an expiry, but renews the leases in it that `step` has not reached yet, and those that
   * were renewed on standby.
   */
  async expire(
    command: ExpireCommand,
    propose: (command: ExpireCommand) => Promise<void>,
  ): Promise<void> {
    const { store, isRenewedOnStandby } = this.#setup;
    const isKept = ({ id }: Pick<Lease, "id">): boolean => {
      const lease = store.grantedLease(id);
      if (lease === undefined) return false;
      const isOwed = this.#checkedId !== undefined && this.#isOwed(lease);
      return isOwed || isRenewedOnStandby?.(lease) === true;
    };
    const owed = new Set(command.leases.filter(isKept));
    if (owed.size === 0) return await propose(command);
    const leases = command.leases.filter((lease) => !owed.has(lease));
    const expiring = leases.length > 0 ? propose({ ...command, leases }) : undefined;
    await Promise.all([expiring, this.#renew([...owed])]);
  }

  /** Only the etcd API and the import from etcd give a lease its own key limit. */
  #isOwed(lease: Lease): boolean {
    return lease.keysMax !== undefined && lease.deadlineMs - lease.ttlMs < this.#electedMs;
  }

  async #renew(leases: readonly Pick<Lease, "id">[]): Promise<void> {
    const results = await Promise.allSettled(leases.map(({ id }) => this.#setup.renew(id)));
    for (const result of results) {
      if (result.status === "fulfilled" || isEngineError(result.reason, "LEASE_NOT_FOUND"))
        continue;
      throw result.reason;
    }
  }
}

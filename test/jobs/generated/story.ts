import type { JobData, Path } from "./evaluate.ts";

/** One call of a step's function. */
export interface Effect {
  path: Path;
  key: string;
  value?: string;
  /** Whether a fault may have kept its result from being stored. */
  mayBeLost(): boolean;
}

/** An outcome as the handler has got it. */
export interface Delivery {
  name: string;
  value?: unknown;
  error?: string;
}

/** What the world has seen of one job, over all its runs. */
export class Story {
  readonly effects = new Map<string, Effect[]>();
  /** The signals that `send` has accepted. */
  readonly signals = new Set<string>();
  readonly requests = new Set<string>();
  readonly numbers = new Map<string, number>();
  readonly problems: string[] = [];
  /** Settles when all messages so far are posted, to their number. */
  posted = Promise.resolve(0);
  returned: unknown;
  /** The outcomes of the last run that has ended, and of the last run before an effect. */
  ending: Delivery[] = [];
  beforeEffect: Delivery[] = [];
  /** The values on which an effect has depended. No run may see others. */
  readonly #decisions = new Map<string, string>();
  #committed: string[] = [];

  constructor(
    readonly id: string,
    readonly data: JobData,
  ) {}

  saw(name: string, json: string): void {
    const before = this.#decisions.get(name) ?? json;
    if (before !== json) this.problems.push(`two paths: ${name} was ${before}, and then ${json}`);
  }

  /** Checks that a run has got the results on which an earlier effect may have depended, in their order. */
  commit(got: readonly Delivery[]): void {
    const names = (all: readonly Delivery[]) =>
      all.filter(({ error }) => !error).map(({ name }) => name);
    const [before, now] = [this.#committed, names(got)];
    this.#committed = now;
    const [old, common] = [
      before.filter((one) => now.includes(one)),
      now.filter((one) => before.includes(one)),
    ];
    if (String(old) !== String(common))
      this.problems.push(`two orders: ${old}, and then ${common}`);
    const lacking = this.beforeEffect.filter(({ name, error }) => !error && !now.includes(name));
    this.beforeEffect = [...got, ...lacking];
  }

  /** Returns how often the step has run before. */
  ran(name: string, effect: Effect): number {
    const earlier = this.effects.get(name) ?? [];
    for (const [node, json] of Object.entries(effect.path)) {
      this.saw(node, json);
      this.#decisions.set(node, json);
    }
    if (earlier.some((one) => one.value && !one.mayBeLost()) || this.#decisions.has(name))
      this.problems.push(`repeated: ${name} ran again after it had ended`);
    if (earlier.some(({ key }) => key !== effect.key))
      this.problems.push(`identity: ${name} has two keys`);
    this.effects.set(name, [...earlier, effect]);
    return earlier.length;
  }
}

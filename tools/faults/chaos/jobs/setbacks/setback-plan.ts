import { Prng } from "../../../../harness/index.ts";

/** Rounds in which `queue()` must get over a crash loop, or over steps that fill the store. */
export const SETBACK_ROUNDS = ["crashes", "steps"] as const;

export interface SetbackOptions {
  readonly seed: number;
  readonly round: (typeof SETBACK_ROUNDS)[number];
  readonly scale: "quick" | "full";
}

export type SetbackPlan = ReturnType<typeof drawSetbackPlan>;

export function isSetback(options: { readonly round: string }): options is SetbackOptions {
  return SETBACK_ROUNDS.some((round) => round === options.round);
}

export function drawSetbackPlan({ seed, round, scale }: SetbackOptions) {
  const random = new Prng(seed).split(round);
  const isQuick = scale === "quick";
  const storeMib = round === "crashes" ? 512 : random.between(8, isQuick ? 10 : 32);
  const slots = random.between(isQuick ? 250 : 60, 300);
  const stepBytes = random.between(isQuick ? 150_000 : 40_000, 200_000);
  const bystanders = random.between(5, isQuick ? 15 : 60);
  return {
    storeBytesMax: storeMib * 2 ** 20,
    /** Whether the worker runs in the host. Otherwise a second process hosts. */
    isInHost: random.chance(0.5),
    loop: {
      slots,
      kills: random.between(2, isQuick ? 2 : 4),
      /** One slot would need 90 s for these jobs. */
      durationMs: Math.ceil(90_000 / slots),
    },
    killer: {
      bystanders,
      position: random.between(0, bystanders),
      slots: random.between(4, 2 * bystanders),
      attempts: random.between(3, isQuick ? 3 : 6),
      afterMs: random.pick([0, 20, 100]),
      durationMs: random.between(50, 250),
    },
    steps: {
      slots: random.pick([1, 2, 4, 6]),
      stepBytes,
      /** Their first steps alone need twice the store. */
      jobs: Math.ceil((2 * storeMib * 2 ** 20) / stepBytes),
      count: random.between(2, 3),
      sleepMs: random.pick([0, 1, 10, 10]),
      keepsCompleted: random.chance(0.5),
      failedJobs: random.between(100, 300),
      /** Other data fills the store for `fullMs`, once this many jobs have ended. */
      fullAfterJobs: random.pick([0, random.between(1, 30)]),
      fullMs: random.between(1_000, isQuick ? 2_000 : 8_000),
    },
  };
}

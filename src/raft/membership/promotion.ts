/**
 * When a promotable learner that has caught up becomes a voter.
 * - `balanced`: if `autoPromote` is set and the number of voters stays odd
 * - `prompt`: immediately
 * - `manual`: only on request
 */
export type Promotion = "balanced" | "prompt" | "manual";

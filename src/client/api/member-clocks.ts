/** A member's wall clock, in milliseconds since the epoch, if it has told it. @internal */
export interface MemberClock {
  readonly id: number;
  readonly wallMs: number | undefined;
}

/** Clocks that are synchronized differ by far less. */
const leadMsMax = 30_000;

/**
 * Returns how far `wallMs` is ahead of the clocks of most members, or 0 if that is little or unknown.
 * @internal
 */
export function leadOverMajority(wallMs: number, clocks: readonly MemberClock[]): number {
  const leads = clocks.map((clock) => wallMs - (clock.wallMs ?? wallMs)).sort((a, b) => b - a);
  const leadMs = leads[leads.length >> 1] ?? 0;
  return leadMs > leadMsMax ? leadMs : 0;
}

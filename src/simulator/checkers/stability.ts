/** Measurements from a period without client calls or faults. */
export interface IdlePeriod {
  readonly durationMs: number;
  readonly nodes: number;
  readonly voters: number;
  /** The number of permanently broken nodes, which may keep requesting votes. */
  readonly broken: number;
  readonly electionTimeoutMs: number;
  readonly heartbeatIntervalMs: number;
  /** The increase in the healthy nodes' highest term. */
  readonly terms: number;
  /** The total number of messages sent. */
  readonly messages: number;
}

/**
 * Stability: with a leader and no faults there are no elections, because pre-vote keeps broken
 * nodes from disrupting the cluster. Only these messages are allowed:
 * - a heartbeat and its response, per peer and heartbeat interval;
 * - a pre-vote and its response, per broken node, other voter and election timeout;
 * - 50% extra, for leftover work from callers that timed out.
 */
export function findStorm(stretch: IdlePeriod): string | undefined {
  if (stretch.terms > 0) {
    return `the term rose by ${stretch.terms} during ${stretch.durationMs} idle ms`;
  }
  const max = messagesMax(stretch);
  if (stretch.messages <= max) return undefined;
  return (
    `${stretch.messages} messages among ${stretch.nodes} nodes during ` +
    `${stretch.durationMs} idle ms; expected at most ${max}`
  );
}

function messagesMax(stretch: IdlePeriod): number {
  const { nodes, voters, broken, electionTimeoutMs, heartbeatIntervalMs } = stretch;
  const durationMs = stretch.durationMs * fastestClock;
  // Add one of each for the round that was due when the period began.
  const rounds = Math.ceil(durationMs / heartbeatIntervalMs) + 1;
  const campaigns = Math.ceil(durationMs / electionTimeoutMs) + 1;
  const expected = 2 * (nodes - 1) * rounds + 2 * broken * (voters - 1) * campaigns;
  return Math.ceil(1.5 * expected);
}

/** The fastest rate of a simulated clock, relative to world time. */
const fastestClock = 1.05;

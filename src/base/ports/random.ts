/**
 * A source of random numbers. It need not be cryptographically secure, and is seeded in simulation.
 */
export interface Random {
  /** Returns a uniformly distributed number in [0, 1). */
  next(): number;
}

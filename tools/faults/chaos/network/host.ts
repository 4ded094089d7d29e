/**
 * A machine in the simulated network. Host n runs node n and some clients. Host 0 runs only
 * clients.
 */
export type Host = number;

export const OUTSIDE: Host = 0;

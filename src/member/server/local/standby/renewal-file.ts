import type * as Fs from "node:fs";

/*
 * A process whose renewal cannot reach the log writes the time to `lock/LEASE.renewal` instead. The host
 * looks at that file before it expires the lease (rule: standby-renewals).
 * Readers only compare these texts with earlier ones.
 */

export function renewalPath(lockDirectory: string, lease: number): string {
  return `${lockDirectory}/${lease}.renewal`;
}

/** In a cluster, the member renews the lease, and then copies the time to this file. */
export function receiptPath(renewals: string): string {
  return renewals.replace(/renewal$/, "receipt");
}

/** The state of one lease that both threads share. Times are `hrtime` in ms. */
export interface RenewalFile {
  readonly path: string;
  /** How long each write keeps the lease. */
  readonly creditMs: number;
  /** The `receiptPath`, and how long a lease lasts from the time in it. */
  readonly receipt: { readonly path: string; readonly creditMs: number };
  /** Until when the lease lasts: by its last acknowledged renewal, and by the last write. */
  readonly untilMs: BigInt64Array;
}

// The source text of these functions also runs in the standby thread. They must use nothing but their
// parameters and globals, and define no named function, which a bundler would wrap in a helper.
// Stryker disable all: a thread would not find the helpers that switch mutants on

/** Overwrites the file in place, so that a reader never finds it empty. Returns whether it could. */
export function writeTime(fs: typeof Fs, path: string, nowMs: number): boolean {
  try {
    const file = fs.openSync(path, fs.constants.O_WRONLY | fs.constants.O_CREAT, 0o600);
    try {
      const text = `${nowMs}\n`.padStart(20, "0");
      return fs.writeSync(file, text, 0) === text.length;
    } finally {
      fs.closeSync(file);
    }
  } catch {
    // The lease then runs out, which its holder reports.
    return false;
  }
}

/** Renews a lease through its file if it has less than one credit left. */
export function renewInFile(
  { path, creditMs, untilMs }: Omit<RenewalFile, "receipt">,
  write: (path: string, nowMs: number) => boolean,
  now: () => number,
): void {
  const startMs = now();
  const heldUntilMs = Math.max(Number(Atomics.load(untilMs, 0)), Number(Atomics.load(untilMs, 1)));
  if (startMs >= heldUntilMs || heldUntilMs - startMs >= creditMs) return;
  // A write that ends after the lease's deadline may have come too late for the host to see it.
  if (write(path, startMs) && now() < heldUntilMs)
    Atomics.store(untilMs, 1, BigInt(startMs + creditMs));
}

/** Asks the member to renew a lease, and trusts the lease for as long as the member has confirmed. */
export function renewThroughMember(
  fs: typeof Fs,
  { path, receipt, untilMs }: RenewalFile,
  write: (path: string, nowMs: number) => boolean,
  now: () => number,
): void {
  let askedMs = Number.NaN;
  try {
    askedMs = Number(fs.readFileSync(receipt.path, "latin1"));
  } catch {
    // Without a receipt, the lease runs out, which its holder reports.
  }
  const nowMs = now();
  const beforeMs = Number(Atomics.load(untilMs, 1));
  const renewedUntilMs = Number(Atomics.load(untilMs, 0));
  // The holder may have seen the lease run out, and must not get it back.
  if (nowMs >= Math.max(renewedUntilMs, beforeMs)) return;
  // Any value but 0 makes the holder remove its file later.
  const relayedUntilMs = Math.max(1, beforeMs, askedMs <= nowMs ? askedMs + receipt.creditMs : 0);
  Atomics.store(untilMs, 1, BigInt(relayedUntilMs));
  if (Math.max(renewedUntilMs, relayedUntilMs) - nowMs < 0.8 * receipt.creditMs) write(path, nowMs);
}

/** The log messages that mark the snapshot events which a meaningful run needs. */
const patterns = {
  made: /^snapshot up to entry \d+: /,
  purges: /^log purged up to /,
  sendings: /^sending the snapshot up to /,
  installed: /^state replaced by the snapshot /,
} as const;

export type SnapshotCounts = Record<keyof typeof patterns, number>;

/** Counts snapshot events in the nodes' logs. */
export class SnapshotTally {
  readonly counts: SnapshotCounts = { made: 0, purges: 0, sendings: 0, installed: 0 };

  onLog(message: string): void {
    for (const [name, sign] of Object.entries(patterns)) {
      if (sign.test(message)) this.counts[name as keyof SnapshotCounts] += 1;
    }
  }
}

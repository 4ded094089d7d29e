const intervalMs = 10_000;

/** Writes at most one line in ten seconds, and says how many it skipped. For events that a peer can repeat. */
export function throttledLog<Rest extends readonly unknown[]>(
  nowMs: () => number,
  write: (line: string, ...rest: Rest) => void,
): (line: string, ...rest: Rest) => void {
  let writtenMs = Number.NEGATIVE_INFINITY;
  let skipped = 0;
  return (line, ...rest) => {
    if (nowMs() - writtenMs < intervalMs) {
      skipped += 1;
      return;
    }
    writtenMs = nowMs();
    const more = skipped === 0 ? "" : `, and ${skipped} others since the last line`;
    skipped = 0;
    write(line + more, ...rest);
  };
}

const intervalMs = 10_000;

/** Logs at most one line every ten seconds and counts the rest, so peers cannot flood the log. */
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
    const more = skipped === 0 ? "" : `, and ${skipped} more since the last report`;
    skipped = 0;
    write(line + more, ...rest);
  };
}

const whole = new Intl.NumberFormat("en");
const short = new Intl.NumberFormat("en", { notation: "compact", maximumFractionDigits: 1 });

/** Formats a number like `12,345`. */
export function count(value: number): string {
  return whole.format(value);
}

/** Formats a number compactly, like `12.3K`. */
export function roughly(value: number): string {
  return value < 10_000 ? whole.format(Math.round(value)) : short.format(value);
}

/** Formats a count with its noun: `1 key`, `2 keys`. */
export function counted(value: number, one: string, many = `${one}s`): string {
  return `${count(value)} ${value === 1 ? one : many}`;
}

/** Formats a size like `64 MiB`, with at most three digits, and one decimal for values below 10. */
export function bytes(value: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  let rest = value;
  let unit = 0;
  while (rest >= 1_000 && unit < units.length - 1) {
    rest /= 1_024;
    unit += 1;
  }
  return `${rest >= 10 || unit === 0 ? Math.round(rest) : rest.toFixed(1)} ${units[unit]}`;
}

/** Formats a duration: `0.4 ms`, `12 ms`, `3.5 s`, `4 min`. */
export function duration(ms: number): string {
  if (ms < 10) return `${ms.toFixed(1)} ms`;
  if (ms < 1_000) return `${Math.round(ms)} ms`;
  if (ms < 10_000) return `${(ms / 1_000).toFixed(1)} s`;
  if (ms < 120_000) return `${Math.round(ms / 1_000)} s`;
  if (ms < 7_200_000) return `${Math.round(ms / 60_000)} min`;
  if (ms < 172_800_000) return `${Math.round(ms / 3_600_000)} h`;
  return `${Math.round(ms / 86_400_000)} days`;
}

/** Formats a time like `2026-03-01 03:00:00 UTC`. */
export function time(ms: number | null | undefined): string {
  // Any client can write a job's record, so its times may be beyond the range of `Date`.
  const date = new Date(ms ?? Number.NaN);
  if (Number.isNaN(date.getTime())) return "–";
  return date
    .toISOString()
    .replace("T", " ")
    .replace(/\.\d+Z$/, " UTC");
}

/** Formats a time like `4 min ago` or `in 12 s`. */
export function relative(ms: number, now = Date.now()): string {
  if (Math.abs(now - ms) < 1_000) return "now";
  const span = duration(Math.abs(now - ms)).replace(/\.\d/, "");
  return ms < now ? `${span} ago` : `in ${span}`;
}

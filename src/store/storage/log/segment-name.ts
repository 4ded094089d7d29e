/**
 * Names in the log directory:
 *
 * - `0000000000000007.log`: the segment with ordinal 7, either in the log or prepared as the next
 *   one;
 * - `0000000000000007.spare`: a purged segment that will be reused under another ordinal;
 * - `prepare.tmp`: a file being filled with zeros.
 */
export type SegmentFileName =
  | { readonly kind: "segment" | "spare"; readonly ordinal: number }
  | { readonly kind: "temporary" }
  | { readonly kind: "foreign" };

export const PREPARE_NAME = "prepare.tmp";

export function segmentName(ordinal: number): string {
  return `${digits(ordinal)}.log`;
}

export function spareName(ordinal: number): string {
  return `${digits(ordinal)}.spare`;
}

export function parseSegmentName(name: string): SegmentFileName {
  if (name.endsWith(".tmp")) return { kind: "temporary" };
  const match = /^(\d{16})\.(log|spare)$/.exec(name);
  if (match === null) return { kind: "foreign" };
  return { kind: match[2] === "log" ? "segment" : "spare", ordinal: Number(match[1]) };
}

/** Sixteen digits are enough for any safe integer. */
function digits(ordinal: number): string {
  return String(ordinal).padStart(16, "0");
}

import { type KeyRange, shortSpan, spanRange } from "../../../store/kv/prefix-range.ts";
import type { KeySpan, TxnCommand, TxnOperation } from "../../../wire/codec/kv-command.ts";

/** The keys that a transaction depends on, and those that it changes. Both may include others. */
export interface TxnFootprint {
  readonly reads: readonly KeyRange[];
  readonly writes: readonly KeyRange[];
}

/** More ranges than this are replaced by one that covers them, which keeps comparisons cheap. */
const rangesMax = 32;

export function footprintOf({ compares, success }: TxnCommand): TxnFootprint {
  return { reads: rangesOf(compares), writes: rangesOf(success.flatMap(changesOf)) };
}

/** Whether the commit of `writer` could make the commit of `reader` fail. */
export function invalidates(writer: TxnFootprint, reader: TxnFootprint): boolean {
  return writer.writes.some((written) =>
    reader.reads.some((read) => written.from < read.to && read.from < written.to),
  );
}

export function conflict(one: TxnFootprint, other: TxnFootprint): boolean {
  return invalidates(one, other) || invalidates(other, one);
}

function changesOf(step: TxnOperation): KeySpan[] {
  if (step.kind === "txn") return [...step.success, ...step.failure].flatMap(changesOf);
  if (step.kind === "put") return [{ key: step.key, rangeEnd: undefined }];
  return step.kind === "range" ? [] : [step];
}

function rangesOf(spans: readonly KeySpan[]): KeyRange[] {
  const ranges = spans.map((span) => spanRange(shortSpan(span)));
  if (ranges.length <= rangesMax) return ranges;
  let { from, to } = ranges[0]!;
  for (const range of ranges) {
    if (range.from < from) from = range.from;
    if (range.to > to) to = range.to;
  }
  return [{ from, to }];
}

import { accessOf, type Caller, throwDenial } from "../../member/node/kv-node/caller.ts";
import type { KvNode } from "../../member/node/kv-node/kv-node.ts";
import { readDenialOf } from "../../store/kv/auth/authorize.ts";
import { shortSpan, spanRange } from "../../store/kv/prefix-range.ts";
import type { KeySpan } from "../../wire/codec/kv-command.ts";

/** Converts a key range. An empty `rangeEnd` means one key; a zero byte means no upper bound. */
export function spanOf({
  key,
  rangeEnd,
}: Readonly<Record<"key" | "rangeEnd", Uint8Array>>): KeySpan {
  if (rangeEnd.length === 0) return { key, rangeEnd: undefined };
  const isToLast = rangeEnd.length === 1 && rangeEnd[0] === 0;
  return { key, rangeEnd: isToLast ? toLast : rangeEnd };
}

const toLast = new Uint8Array(0);

/** @throws EngineError `PERMISSION_DENIED` or `UNAUTHENTICATED` if any span is off limits */
export function checkReader(
  { store }: Pick<KvNode, "store">,
  caller: Caller,
  spans: readonly KeySpan[],
): void {
  const access = accessOf(store.auth, caller);
  if (access === undefined) return;
  for (const span of spans) throwDenial(readDenialOf(access, spanRange(shortSpan(span))));
}

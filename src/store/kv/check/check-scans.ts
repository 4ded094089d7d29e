import type { Compare, RangeQuery, TxnCommand } from "../../../wire/codec/kv-command.ts";
import { countsHistory } from "../handlers/txn.ts";
import type { KvStore } from "../kv-store.ts";
import { spanRange } from "../prefix-range.ts";
import { refuse } from "./check-sizes.ts";

/** How many times one transaction may scan all keys or the whole history. */
const fullScansMax = 128;
/** A smaller store counts as this large, because scanning it is cheap. */
const smallStoreItems = 100_000;

/**
 * Rejects a transaction that would delay all later writes for too long. A compare of a range may
 * visit every key in it, and a range at a past revision may visit every event since.
 */
export function checkScans(txn: TxnCommand, store: KvStore): void {
  const scans = scansOf(txn, []);
  if (scans.length <= fullScansMax) return;
  const { records, history, revision } = store;
  const itemsMax = fullScansMax * Math.max(records.size, history.size.events, smallStoreItems);
  let items = 0;
  for (const scan of scans) {
    if ("target" in scan) items += records.count(spanRange(scan));
    else if (scan.revision < revision) items += history.size.events;
    if (items <= itemsMax) continue;
    refuse(
      `the transaction's ${scans.length} range compares and reads of past revisions would visit ` +
        `more than ${itemsMax} keys and events; use smaller ranges or several transactions`,
    );
  }
}

type Scan = Compare | RangeQuery;

function scansOf({ compares, success, failure }: TxnCommand, scans: Scan[]): Scan[] {
  for (const compare of compares) {
    if (compare.rangeEnd !== undefined && compare.target !== "count") scans.push(compare);
  }
  for (const branch of [success, failure]) {
    for (const operation of branch) {
      if (operation.kind === "txn") scansOf(operation, scans);
      else if (operation.kind === "range" && countsHistory(operation)) scans.push(operation);
    }
  }
  return scans;
}

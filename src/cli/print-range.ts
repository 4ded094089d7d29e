import type { KvOperations } from "../client/api/kv/kv-operations.ts";
import type { KeyRange, RangeOptions } from "../client/api/kv/range.ts";
import type { CliIo } from "./cli-io.ts";
import { EXIT, type ExitCode } from "./exit-codes.ts";
import { type KeyOptions, selectionOf } from "./key-options.ts";
import { printJsonPages, printPages } from "./print-pages.ts";
import { type RangeShapeOptions, rangeShapeOf } from "./range-options.ts";
import { consistencyOption, type ReadCommandOptions } from "./read-options.ts";
import { jsonRecord, recordLine } from "./record-output.ts";

export interface PrintRangeOptions extends ReadCommandOptions, KeyOptions, RangeShapeOptions {
  readonly rev?: number;
  readonly json: boolean;
}

/** Prints a range at one revision, page by page, as lines or as one JSON object. The range may be empty. */
export async function printRange(
  client: Pick<KvOperations, "range" | "pages">,
  key: string,
  options: PrintRangeOptions,
  io: CliIo,
): Promise<ExitCode> {
  const { keysOnly = false, countOnly, json, rev } = options;
  const selection = selectionOf(key, options);
  const read: RangeOptions = {
    ...rangeShapeOf(options),
    ...consistencyOption(options),
    ...(rev === undefined ? {} : { revision: rev }),
  };
  if (countOnly) {
    const { count, revision } = await client.range(selection, read);
    io.out(json ? `${JSON.stringify({ revision, count })}\n` : `${count}\n`);
    return EXIT.ok;
  }
  const pages = limited(client.pages(selection, read), options.limit);
  if (json) {
    const head = ({ revision, count }: KeyRange) => ({ revision, count });
    const tail = ({ more }: KeyRange) => ({ more });
    await printJsonPages(pages, { head, tail, entry: (one) => jsonRecord(one, keysOnly) }, io);
  } else await printPages(pages, (record) => recordLine(record, keysOnly), io);
  return EXIT.ok;
}

/** Applies `limit` across all pages. The server applies it to each page separately. */
async function* limited(
  pages: AsyncIterable<KeyRange>,
  limit = Number.POSITIVE_INFINITY,
): AsyncGenerator<KeyRange, undefined> {
  let left = limit;
  for await (const page of pages) {
    const entries = page.entries.slice(0, left);
    yield { ...page, entries, more: page.more || entries.length < page.entries.length };
    left -= entries.length;
    if (left === 0) return;
  }
}

import { EngineError, isEngineError } from "../base/errors.ts";
import type { CliIo } from "./cli-io.ts";

interface Paged {
  readonly entries: readonly unknown[];
}

/** Prints the entries of a range, and holds only one page at a time. */
export async function printPages<Page extends Paged>(
  pages: AsyncIterable<Page>,
  textOf: (entry: Page["entries"][number]) => string,
  io: CliIo,
): Promise<void> {
  for await (const { entries } of paced(pages, io)) {
    for (const entry of entries) io.out(textOf(entry));
  }
}

interface JsonShape<Page extends Paged> {
  /** The name of the list. @defaultValue "entries" */
  readonly list?: string;
  /** The fields before the list, from the first page. There is at least one. */
  head(first: Page): object;
  entry(entry: Page["entries"][number]): object;
  /** The fields that only the last page knows. */
  tail?(last: Page): object;
}

/** Like `printPages`, as one JSON object. A failure leaves it open, so that no parser accepts it. */
export async function printJsonPages<Page extends Paged>(
  pages: AsyncIterable<Page>,
  { list = "entries", head, entry, tail }: JsonShape<Page>,
  io: CliIo,
): Promise<void> {
  let end: string | undefined;
  let comma = "";
  for await (const page of paced(pages, io)) {
    if (end === undefined) io.out(`${JSON.stringify(head(page)).slice(0, -1)},"${list}":[`);
    for (const one of page.entries) {
      io.out(comma + JSON.stringify(entry(one)));
      comma = ",";
    }
    end = tail ? `],${JSON.stringify(tail(page)).slice(1)}\n` : "]}\n";
  }
  if (end !== undefined) io.out(end);
}

/** Reads the next page only once the reader has taken the last, and stops if the reader has left. */
async function* paced<Page>(pages: AsyncIterable<Page>, io: CliIo): AsyncGenerator<Page> {
  let hasBegun = false;
  try {
    for await (const page of pages) {
      hasBegun = true;
      yield page;
      await io.flushed();
      if (io.ended.aborted) return;
    }
  } catch (cause) {
    if (!hasBegun || !isEngineError(cause, "COMPACTED")) throw cause;
    const message =
      "the output is incomplete, because later writes have pushed its revision out of the " +
      'history; "d-engine export" reads one state however long it takes';
    throw new EngineError("COMPACTED", message, { cause });
  }
}

import { isEngineError } from "@d-engine/core";
import type { PageSource } from "@d-engine/core/internal";
import type { Address } from "../pages/address.js";
import { Cell } from "../pages/cell.js";
import { Page, POINTER_BYTES } from "../pages/page.js";
import { NO_OFFSETS } from "../pages/page-cache.js";

/** A cell of an intact leaf. It is valid until the next one is requested. */
export interface ReadableCell {
  readonly cell: Cell;
  readonly leaf: Page;
}

/** Yields the cells of a stored tree in key order, and skips those below damaged pages. */
export function readableCells(source: PageSource, root: Page): Generator<ReadableCell, void> {
  const pointer = new Uint8Array(POINTER_BYTES);
  root.putPointer(pointer, 0);
  return cellsBelow(source, Page.at(pointer, 0, root.level), new Cell());
}

function* cellsBelow(source: PageSource, page: Page, cell: Cell): Generator<ReadableCell, void> {
  const bytes = readIntact(source, page);
  if (bytes === undefined) return;
  page.use({ bytes, offsets: NO_OFFSETS });
  if (!page.parse()) return;
  for (let at = 0; at < page.count; at++) {
    if (page.level === 0) yield { cell: cell.open(bytes, page.offsets[at]!), leaf: page };
    else yield* cellsBelow(source, Page.at(bytes, page.pointerAt(at), page.level - 1), cell);
  }
}

/** Reads a page or a large value, or returns `undefined` if it is damaged. */
export function readIntact(source: PageSource, address: Address): Uint8Array | undefined {
  const bytes = new Uint8Array(address.length);
  try {
    if (!source.read(address.file, address.offset, bytes)) return undefined;
  } catch (error) {
    if (isEngineError(error, "DATA_CORRUPTION")) return undefined;
    throw error;
  }
  return (source.crc32(bytes) | 0) === address.crc ? bytes : undefined;
}

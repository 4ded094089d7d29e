import { type EngineError, isEngineError } from "../../../base/errors.ts";
import { countWork } from "../../../base/work.ts";
import type { PageSource } from "../../../raft/ports/page-store.ts";
import { ADDRESS_BYTES, type Address, endToProbe, LargeValue, readAddress } from "./address.ts";
import { Cell } from "./cell.ts";
import { pageDamage } from "./damage-list.ts";
import { Page, POINTER_BYTES } from "./page.ts";
import { NO_OFFSETS } from "./page-cache.ts";
import { SearchKey } from "./search-key.ts";

/** A page or large value that cannot be read, and the cells that are lost with it. */
export interface PageDamage {
  readonly address: Address;
  readonly error: EngineError;
  /** The keys lie in [`from`, `to`). Without `to`, the range has no upper bound. */
  readonly from: string;
  readonly to: string | undefined;
  readonly cells: number;
}

export interface PageCheckEvents {
  damaged(damage: PageDamage): void;
  /** Called for each intact page and large value. */
  intact?(address: Address): void;
}

interface Fences {
  readonly from: string;
  readonly to: string | undefined;
}

/** Reads the pages and large values of a stored tree from their files, bypassing the cache. */
export class PageCheck {
  readonly #source: PageSource;
  readonly #events: PageCheckEvents;
  readonly #cell = new Cell();
  /** One buffer for each level of pages, and one for values. */
  readonly #buffers = new Map<number, Uint8Array>();
  #resumeAt: string | undefined;
  #bytesLeft = 0;

  constructor(source: PageSource, events: PageCheckEvents) {
    this.#source = source;
    this.#events = events;
  }

  /**
   * Checks about `bytesMax` bytes from the key `from` on. Returns the key at which to continue,
   * which may be in a later version of the tree, or `undefined` at the end.
   */
  step(root: Page, from: string, bytesMax: number): string | undefined {
    const pointer = new Uint8Array(POINTER_BYTES);
    root.putPointer(pointer, 0);
    this.#resumeAt = undefined;
    this.#bytesLeft = bytesMax;
    const fences = { from: "", to: undefined };
    this.#visit(Page.at(pointer, 0, root.level), fences, new SearchKey().set(from));
    return this.#resumeAt;
  }

  #visit(page: Page, fences: Fences, key: SearchKey | undefined): void {
    const bytes = this.#read(page, page.level, fences, page.size);
    if (bytes === undefined) return;
    page.use({ bytes, offsets: NO_OFFSETS });
    if (!page.parse()) {
      const error = pageDamage(this.#source, page, "it is not a valid page");
      return this.#events.damaged({ address: page, error, ...fences, cells: page.size });
    }
    this.#events.intact?.(page);
    if (page.level === 0 && !page.hasLargeValues) return;
    const keyAt = (at: number): string => this.#cell.open(bytes, page.offsets[at]!).key;
    const first = key === undefined ? 0 : page.search(key);
    for (let at = first; at < page.count && this.#resumeAt === undefined; at++) {
      if (at > first && this.#bytesLeft <= 0) {
        this.#resumeAt = keyAt(at);
      } else if (page.level === 0) {
        this.#checkValues(page, at);
      } else {
        const from = at === 0 ? fences.from : keyAt(at);
        const to = at + 1 < page.count ? keyAt(at + 1) : fences.to;
        const child = Page.at(bytes, page.pointerAt(at), page.level - 1);
        this.#visit(child, { from, to }, at === first ? key : undefined);
      }
    }
  }

  #checkValues({ bytes, offsets }: Page, index: number): void {
    const { to, end, key } = this.#cell.open(bytes, offsets[index]!);
    for (let at = to; at < end; at += ADDRESS_BYTES) {
      const value = new LargeValue(undefined);
      readAddress(bytes, at, value);
      if (this.#read(value, -1, { from: key, to: `${key}\0` }, 1)) this.#events.intact?.(value);
    }
  }

  /** Returns the checked bytes, or reports the damage. */
  #read(address: Address, level: number, fences: Fences, cells: number): Uint8Array | undefined {
    const source = this.#source;
    let error: EngineError;
    try {
      const end = endToProbe(address);
      if (end !== undefined) source.read(address.file, end, new Uint8Array(1));
      const bytes = this.#buffer(level, address.length);
      this.#bytesLeft -= bytes.length;
      countWork("reading keys", 4 + bytes.length / 1024);
      const exists = source.read(address.file, address.offset, bytes);
      if (exists && (source.crc32(bytes) | 0) === address.crc) return bytes;
      error = pageDamage(source, address, exists ? "its checksum does not match" : "it is missing");
    } catch (failure) {
      if (!isEngineError(failure)) throw failure;
      error = failure;
    }
    this.#events.damaged({ address, error, ...fences, cells });
    return undefined;
  }

  #buffer(level: number, length: number): Uint8Array {
    if ((this.#buffers.get(level)?.length ?? -1) < length) {
      this.#buffers.set(level, new Uint8Array(length));
    }
    return this.#buffers.get(level)!.subarray(0, length);
  }
}

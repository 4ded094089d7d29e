import { EngineError, isEngineError } from "../../../base/errors.ts";
import { invariant } from "../../../base/invariant.ts";
import { countWork } from "../../../base/work.ts";
import { PageFailure, type PageSource } from "../../../raft/ports/page-store.ts";
import { type Address, endToProbe, type LargeValue } from "./address.ts";
import { DamageList, pageDamage } from "./damage-list.ts";
import { FilePins } from "./file-pins.ts";
import type { Page } from "./page.ts";
import { Cached, Frames, PageCache } from "./page-cache.ts";
import { ValueBlocks } from "./value-blocks.ts";

/** The sizes of a store's pages, in bytes. They may differ between members and between runs. */
export interface PageSizes {
  /** The memory for stored pages and values. */
  readonly cacheBytes: number;
  /** The memory for changed pages, and so the usual size of a file. At most `cacheBytes`. A large cache may raise it. */
  readonly changedBytesMax: number;
  /** The size above which a page is split. */
  readonly pageBytes: number;
  /** The largest value that lies within its leaf. */
  readonly inlineBytesMax: number;
}

export const PAGE_SIZES: PageSizes = Object.freeze({
  cacheBytes: 32 * 2 ** 20,
  changedBytesMax: 32 * 2 ** 20,
  pageBytes: 4096,
  inlineBytesMax: 1024,
});

/**
 * Reads pages and large values on demand, checks them, and caches them. Without a source, all pages
 * stay in memory as changed ones.
 *
 * Damage fails only the reads that need it, if it is tolerated. Any other failure is final: it is
 * reported once, and every later read throws the same error (rule: damage-is-never-served).
 */
export class Pager {
  readonly sizes: PageSizes;
  readonly cache: PageCache;
  readonly frames: Frames;
  readonly blocks: ValueBlocks;
  readonly pins = new FilePins();
  readonly damage = new DamageList(() => this.source!);
  source: PageSource | undefined;
  onFailure: ((error: PageFailure) => void) | undefined;
  /** The number of pages and values read from files. */
  reads = 0;

  /** The cached large values, by file and offset. */
  readonly #values = new Map<number, Map<number, CachedValue>>();
  #failure: PageFailure | undefined;

  constructor(sizes: Partial<PageSizes> = {}) {
    const given = { ...PAGE_SIZES, ...sizes };
    this.sizes = { ...given, changedBytesMax: Math.min(given.changedBytesMax, given.cacheBytes) };
    this.frames = new Frames(this.sizes.pageBytes);
    this.cache = new PageCache(this.sizes.cacheBytes, this.frames);
    const { changedBytesMax, inlineBytesMax } = this.sizes;
    const blockBytes = Math.max(Math.floor(changedBytesMax / blocksPerFlush), 64 * inlineBytesMax);
    // Applying continues during a flush, up to 1.5 times the limit.
    this.blocks = new ValueBlocks(blockBytes, 1.5 * this.changedBytesMax(Number.POSITIVE_INFINITY));
  }

  attach(source: PageSource): void {
    this.source = source;
    // A flush moves this much from the changed pages to the cache, which then evicts as much.
    this.frames.freeMax = this.changedBytesMax(Number.POSITIVE_INFINITY) / this.sizes.pageBytes;
  }

  /**
   * Returns the limit on changed pages for a disk with this much space above its reserve. They get half
   * of what the cache has above 32 MiB, because more writes then share each page of a checkpoint.
   */
  changedBytesMax(headroomBytes: number): number {
    const { cacheBytes, changedBytesMax } = this.sizes;
    const wanted = changedBytesMax + (cacheBytes - PAGE_SIZES.cacheBytes) / 2;
    return Math.max(changedBytesMax, Math.min(wanted, headroomBytes / filesPerHeadroom));
  }

  /** Returns the page, loaded. This may unload any other stored page. */
  load(page: Page): Page {
    if (page.frame === undefined) this.#read(page, false);
    else page.isUsed = true;
    return page;
  }

  /** Like `load`, for a page that is unlikely to be needed again. */
  loadCold(page: Page): Page {
    if (page.frame === undefined) this.#read(page, true);
    return page;
  }

  /** Returns the bytes of a large value, which stay valid. They fill their buffer unless the store has kept a command's. */
  value(value: LargeValue, isCold: boolean): Uint8Array {
    if (value.block !== undefined) this.blocks.detach(value);
    if (value.bytes !== undefined) return value.bytes;
    const known = this.#values.get(value.file)?.get(value.offset);
    if (known !== undefined) {
      known.isUsed ||= !isCold;
      return known.bytes;
    }
    const bytes = this.readValue(value);
    const weight = bytes.length + valueOverheadBytes;
    if (isCold || weight * valuePart > this.sizes.cacheBytes) return bytes;
    this.cache.makeRoom(weight);
    // A value is cold until it is read again. Otherwise reads of many values would evict the leaves.
    this.cache.add(new CachedValue(this.#values, value, bytes), weight, true);
    return bytes;
  }

  /** Reads a stored value without the cache. */
  readValue(value: Address): Uint8Array {
    this.#checkLength(value);
    const bytes = new Uint8Array(value.length);
    this.#readChecked(value, bytes);
    return bytes;
  }

  /** Records why `address` cannot be read, and returns the error. Throws it if it is final. */
  report(address: Address, error: EngineError): PageFailure {
    if (error.code !== "DATA_CORRUPTION" || !this.damage.isTolerated()) this.fail(error);
    return this.damage.add(address, error);
  }

  /** Fails the state permanently, and throws. */
  fail(error: EngineError): never {
    if (this.#failure === undefined) {
      const { code, message } = error;
      this.#failure = new PageFailure(code, message, { cause: error.cause ?? error });
      this.onFailure?.(this.#failure);
    }
    throw this.#failure;
  }

  #read(page: Page, isCold: boolean): void {
    this.#checkLength(page);
    this.cache.makeRoom(page.length);
    const frame = this.frames.take(page.length);
    this.#readChecked(page, frame.bytes.subarray(0, page.length));
    page.use(frame);
    if (!page.parse()) {
      page.drop(this.frames);
      throw this.report(page, pageDamage(this.source!, page, "it is not a valid page"));
    }
    this.cache.add(page, page.memoryBytes, isCold);
  }

  #checkLength(address: Address): void {
    const end = endToProbe(address);
    if (end !== undefined) this.#readBytes(address, end, new Uint8Array(1));
  }

  #readChecked(address: Address, target: Uint8Array): void {
    this.reads++;
    countWork("reading keys", stepsPerRead + target.length / 1024);
    this.#readBytes(address, address.offset, target);
    if ((this.source!.crc32(target) | 0) !== address.crc) {
      throw this.report(address, pageDamage(this.source!, address, "its checksum does not match"));
    }
  }

  #readBytes(address: Address, offset: number, target: Uint8Array): void {
    const { source } = this;
    if (this.#failure !== undefined) throw this.#failure;
    invariant(source !== undefined, "reading a page that was never stored");
    let exists: boolean;
    try {
      exists = source.read(address.file, offset, target);
    } catch (error) {
      if (!isEngineError(error) || error.code === "CLOSED") throw error;
      throw this.report(address, error);
    }
    if (!exists) throw viewExpired();
  }
}

function viewExpired(): EngineError {
  return new EngineError(
    "COMPACTED",
    "this read paused for so long that the state it began with has been removed; read again",
  );
}

class CachedValue extends Cached {
  readonly bytes: Uint8Array;
  readonly #files: Map<number, Map<number, CachedValue>>;
  readonly #file: number;
  readonly #offset: number;

  constructor(files: Map<number, Map<number, CachedValue>>, address: Address, bytes: Uint8Array) {
    super();
    this.bytes = bytes;
    this.#files = files;
    this.#file = address.file;
    this.#offset = address.offset;
    files.set(address.file, (files.get(address.file) ?? new Map()).set(address.offset, this));
  }

  override drop(): void {
    const values = this.#files.get(this.#file)!;
    values.delete(this.#offset);
    if (values.size === 0) this.#files.delete(this.#file);
  }
}

/** Once the store has filled the headroom, its reserve holds five files of this part (rule: disk-reserve). */
const filesPerHeadroom = 32;
const blocksPerFlush = 32;
const valueOverheadBytes = 400;
/** A value is cached only if this many would fit. */
const valuePart = 8;
const stepsPerRead = 4;

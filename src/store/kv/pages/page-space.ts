import { invariant } from "../../../base/invariant.ts";
import { LargeValue } from "./address.ts";
import { FilePin } from "./file-pins.ts";
import { Page } from "./page.ts";
import { NO_OFFSETS } from "./page-cache.ts";
import { Pager } from "./pager.ts";

/** The size of a page file, and how many of its bytes the stored state refers to. */
export interface FileUse {
  readonly bytes: number;
  /** A large value counts once for each cell that refers to it. */
  liveBytes: number;
}

/** Byte counts by file. */
export class FileBytes extends Map<number, number> {
  add(file: number, bytes: number): void {
    this.set(file, (this.get(file) ?? 0) + bytes);
  }

  /** Counts a loaded page that has been written, and its large values. */
  addPage(page: Page): void {
    this.add(page.file, page.length);
    for (const at of page.largeValueOffsets()) {
      const { file, length } = page.largeValue(at);
      this.add(file, length);
    }
  }
}

/**
 * The pages of one state. It copies them on write, and counts which parts of its files are alive.
 *
 * A view or a flush ends the current epoch. Only pages of the current epoch may change in place.
 *
 * Invariant: `files` counts exactly the pages and values that the last committed flush can reach.
 */
export class PageSpace {
  readonly pager: Pager;
  readonly files = new Map<number, FileUse>();
  epoch = 0;
  /** The pin for views that are taken now. */
  pin: FilePin;

  #changedBytes = 0;
  /** The stored bytes that the state has stopped using since the last flush began. */
  #released = new FileBytes();
  #flushing: Flushing | undefined;
  /** The pins whose views may have pages that a coming flush stores. */
  #recentPins: FilePin[];
  #largeValueIds = 0;
  #isClosed = false;

  constructor(pager = new Pager()) {
    this.pager = pager;
    pager.cache.users.add(this);
    this.pin = pager.pins.add([]);
    this.#recentPins = [this.pin];
  }

  get changedBytes(): number {
    return this.#changedBytes + (this.#flushing?.changedBytes ?? 0);
  }

  get freedBytes(): number {
    let sum = 0;
    for (const bytes of this.#released.values()) sum += bytes;
    return sum;
  }

  /** The bytes of these files that the state still uses. */
  usedBytesOf(files: Iterable<number>): number {
    let sum = 0;
    for (const file of files) {
      const released = (this.#released.get(file) ?? 0) + (this.#flushing?.released.get(file) ?? 0);
      sum += (this.files.get(file)?.liveBytes ?? 0) - released;
    }
    return sum;
  }

  /** Makes all present pages immutable, and returns the pin that their reader must keep in use. */
  freeze(): FilePin {
    this.epoch++;
    this.pin.idleTicks = 0;
    return this.pin;
  }

  /** Calls `take`, whose views keep no files. They may be read only while the state keeps those. */
  withoutPin<T>(take: () => T): T {
    return this.#withPin(new FilePin([]), take);
  }

  /** Calls `take`, which must hold its views. Their files can be deleted as soon as it releases them. */
  withOwnPin<T>(take: () => T): T {
    const own = this.pager.pins.add(this.pin.files);
    own.lingers = false;
    this.#recentPins = [...this.#recentPins.filter(({ isActive }) => isActive), own];
    return this.#withPin(own, take);
  }

  #withPin<T>(temporary: FilePin, take: () => T): T {
    const { pin } = this;
    this.pin = temporary;
    try {
      return take();
    } finally {
      this.pin = pin;
      temporary.holders--;
    }
  }

  /** Returns an empty page with room for `bytes`. */
  newPage(level: number, bytes: number): Page {
    const page = new Page(level, this.epoch);
    page.resize(bytes, this.pager.frames);
    this.#changedBytes += chargeOf(page);
    return page;
  }

  /** Returns an empty leaf with a tiny frame, because most stores never use most of their trees. */
  newRoot(): Page {
    const page = new Page(0, this.epoch);
    page.use({ bytes: new Uint8Array(1), offsets: NO_OFFSETS });
    this.#changedBytes += chargeOf(page);
    return page;
  }

  /** Moves a page of the current epoch to a frame that fits `bytes`. */
  resize(page: Page, bytes: number): void {
    this.#changedBytes -= chargeOf(page);
    page.resize(bytes, this.pager.frames);
    this.#changedBytes += chargeOf(page);
  }

  /** Returns the page itself if it may change, and otherwise a copy that replaces it. */
  writable(page: Page): Page {
    if (page.epoch === this.epoch) return page;
    const { pager } = this;
    pager.load(page);
    this.#account(page);
    const copy = new Page(page.level, this.epoch);
    // A view can read a stored page again, so the copy takes its frame.
    if (page.isStored) pager.cache.remove(page);
    copy.become(page, page.isStored ? undefined : pager.frames.take(page.end));
    // The flush unlinks unloaded children only in the original, and a busy branch would keep them all.
    if (this.#isBeingFlushed(page)) copy.unlinkUnloaded();
    this.#changedBytes += chargeOf(copy);
    return copy;
  }

  /** Notes that the state no longer has this page. */
  release(page: Page): void {
    const { pager } = this;
    if (page.hasLargeValues) pager.loadCold(page);
    this.#account(page);
    if (page.weight > 0) pager.cache.remove(page);
    if (page.isStored || page.epoch === this.epoch) page.discard(pager.frames);
  }

  /** Returns a large value with these bytes. It copies them, unless it `keeps` them, and they never change. */
  newValue(bytes: Uint8Array, keeps = true): LargeValue {
    const { source, blocks } = this.pager;
    this.#changedBytes += bytes.length + overheadBytes;
    if (keeps) return new LargeValue(bytes);
    // Without files, no checkpoint ever frees a block, and one value would keep all others in it alive.
    if (source !== undefined && bytes.length <= blocks.valueBytesMax) return blocks.add(bytes);
    return new LargeValue(bytes.slice());
  }

  /** Writes the address of `value` into a cell of a page of the current epoch. */
  putValue(page: Page, at: number, value: LargeValue): void {
    page.putLargeValue(at, value, ++this.#largeValueIds);
  }

  /** Adopts the files of a checkpoint. The space must be new. */
  open(files: Iterable<readonly [number, FileUse]>): void {
    for (const [file, use] of files) {
      this.files.set(file, use);
      this.pin.files.add(file);
    }
  }

  /** Gives up the files. Views keep theirs. */
  close(): void {
    if (this.#isClosed) return;
    this.pin.holders--;
    for (const [file, { bytes }] of this.files) this.pager.pins.retire(file, bytes);
    this.#isClosed = true;
    this.pager.cache.users.delete(this);
  }

  beginFlush(): void {
    invariant(this.#flushing === undefined, "two flushes run at once");
    const [changedBytes, released] = [this.#changedBytes, this.#released];
    this.#flushing = { epoch: this.epoch++, changedBytes, released, replaced: new Set() };
    this.#changedBytes = 0;
    this.#released = new FileBytes();
  }

  /** Whether the state has stopped using a page of the flush in progress. */
  isReplaced(page: Page): boolean {
    return this.#flushing!.replaced.has(page);
  }

  /** Ends a flush whose pages are stored. `added` counts what they refer to. */
  commitFlush(file: number, bytes: number, added: FileBytes): void {
    const { released, replaced } = this.#flushing!;
    this.#flushing = undefined;
    for (const page of replaced) {
      this.#released.addPage(page);
      page.discard(this.pager.frames);
    }
    if (added.size > 0) this.files.set(file, { bytes, liveBytes: 0 });
    for (const [number, more] of added) this.#useOf(number).liveBytes += more;
    for (const [number, less] of released) {
      const use = this.#useOf(number);
      use.liveBytes -= less;
      invariant(use.liveBytes >= 0, () => `more of page file ${number} was freed than was used`);
      if (use.liveBytes > 0) continue;
      this.files.delete(number);
      this.pager.pins.retire(number, use.bytes);
    }
    this.#renewPin(file);
  }

  abortFlush(): void {
    const { changedBytes, released, replaced } = this.#flushing!;
    this.#flushing = undefined;
    this.#changedBytes += changedBytes;
    for (const page of replaced) this.#changedBytes -= chargeOf(page);
    for (const [file, bytes] of released) this.#released.add(file, bytes);
  }

  #renewPin(file: number): void {
    for (const pin of this.#recentPins) {
      pin.files.add(file);
      pin.flushesLeft--;
    }
    if (this.#isClosed) return;
    this.pin.holders--;
    this.pin = this.pager.pins.add(this.files.keys());
    this.#recentPins = [...this.#recentPins.filter((pin) => pin.flushesLeft > 0), this.pin];
  }

  #account(page: Page): void {
    page.hints?.forget(page);
    if (page.isStored) this.#released.addPage(page);
    else if (this.#isBeingFlushed(page)) this.#flushing!.replaced.add(page);
    else this.#changedBytes -= chargeOf(page);
  }

  #isBeingFlushed(page: Page): boolean {
    return this.#flushing !== undefined && !page.isStored && page.epoch <= this.#flushing.epoch;
  }

  #useOf(file: number): FileUse {
    const use = this.files.get(file);
    invariant(use !== undefined, () => `a page refers to file ${file}, which is not in use`);
    return use;
  }
}

interface Flushing {
  /** The last epoch whose pages the flush writes. */
  readonly epoch: number;
  readonly changedBytes: number;
  readonly released: FileBytes;
  readonly replaced: Set<Page>;
}

/** The objects around the bytes of a page or a value. */
const overheadBytes = 400;

function chargeOf(page: Page): number {
  return page.bytes.length + overheadBytes;
}

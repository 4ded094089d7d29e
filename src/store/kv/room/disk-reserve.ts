/** The free space and the size of a file system, in bytes. */
export interface DiskReading {
  readonly freeBytes: number;
  readonly sizeBytes: number;
}

/** The calls that a `DiskReserve` makes to its node. */
export interface DiskUser {
  /** The space that admitted writes may still take on the disk. */
  pendingBytes(): number;
  /** The bytes of the page files that are in use. @defaultValue 0 */
  storedBytes?(): number;
  /** Called when a write finds the disk full. False if another node decides about the write. */
  mustRefuse(): boolean;
}

const MIB = 2 ** 20;

/** Two checkpoints, the cleaning of one file, and a log segment. */
const reserveBytesMin = 160 * MIB;
/**
 * The reserve of a large store, as a part of its size. Scattered deletes spread their garbage over
 * all files, and it must fit until those are sparse enough to be cleaned.
 */
const storedShare = 1 / 5;
/** The largest part of a small disk that is reserved. */
const reserveShareMax = 1 / 4;
/** A full disk accepts all writes again once this multiple of the reserve is free. */
const resumeFactor = 1.125;
/** The part of the headroom admitted between two measurements. A burst may take 13 times its size. */
const unmeasuredShare = 1 / 16;
/** The same near the limit, as a part of the reserve. */
const unmeasuredShareMin = 1 / 256;
/** The space that a command takes in the log and in the pages, besides its own bytes. */
const commandOverheadBytes = 256;

/**
 * Keeps part of a data directory's disk free, because deletes need space for the log and for new
 * pages before they release any (rule: disk-reserve).
 *
 * Writes trigger the measurements, so an idle node makes none. The less space is left, the fewer
 * bytes are admitted between two of them.
 */
export class DiskReserve {
  /** Set once the node runs. */
  user: DiskUser | undefined;
  readonly #read: () => DiskReading | undefined;
  #reading: DiskReading | undefined;
  #storedBytes = 0;
  #isFull = false;
  /** The bytes that may be admitted before the next measurement. */
  #allowance = 0;

  /** `read` measures the disk. If it returns `undefined`, there is no limit. */
  constructor(read: () => DiskReading | undefined) {
    this.#read = read;
    this.measure();
  }

  /** The latest measurement. Pending writes count as written. */
  get reading(): DiskReading | undefined {
    return this.#reading;
  }

  get reserveBytes(): number {
    const wantedBytes = Math.max(reserveBytesMin, this.#storedBytes * storedShare);
    return Math.floor(Math.min(wantedBytes, this.sizeBytes * reserveShareMax));
  }

  get sizeBytes(): number {
    return this.#reading?.sizeBytes ?? Number.POSITIVE_INFINITY;
  }

  /** The free space above the reserve; 0 while the disk is full. */
  get headroomBytes(): number {
    if (this.#reading === undefined) return Number.POSITIVE_INFINITY;
    return this.#isFull ? 0 : this.#reading.freeBytes - this.reserveBytes;
  }

  get isFull(): boolean {
    return this.#isFull;
  }

  /** Counts a command of `bytes` bytes. Returns whether the disk is too full for ordinary writes. */
  charge(bytes: number): boolean {
    const cost = bytes + commandOverheadBytes;
    if (cost > this.#allowance) this.measure();
    this.#allowance -= cost;
    return this.#isFull && (this.user?.mustRefuse() ?? true);
  }

  /** Makes the next write measure the disk, which other programs may have filled by then. */
  expire(): void {
    this.#allowance = 0;
  }

  /** Measures the free space as `measure` does, but changes nothing. */
  freeBytes(): number | undefined {
    return this.#read()?.freeBytes;
  }

  measure(): void {
    this.update(this.#read());
  }

  /** Adopts a measurement that was just made. */
  update(reading: DiskReading | undefined): void {
    const freeBytes = Math.max(0, (reading?.freeBytes ?? 0) - (this.user?.pendingBytes() ?? 0));
    this.#reading = reading && { freeBytes, sizeBytes: reading.sizeBytes };
    this.#storedBytes = this.user?.storedBytes?.() ?? 0;
    const { reserveBytes } = this;
    const neededBytes = this.#isFull ? reserveBytes * resumeFactor : reserveBytes;
    this.#isFull = reading !== undefined && freeBytes < neededBytes;
    this.#allowance = Math.max(
      this.headroomBytes * unmeasuredShare,
      reserveBytes * unmeasuredShareMin,
    );
  }
}

/**
 * The files that the state had between two flushes, and that its views from then may read.
 *
 * A view needs no closing. Its files stay while it is in use, and for a few seconds longer. A
 * reader that may pause for longer, such as a download, holds them explicitly.
 */
export class FilePin {
  readonly files: Set<number>;
  /** The state itself holds its current pin. */
  holders = 1;
  /** The number of ticks since a view was last used. */
  idleTicks = idleTicksMax;
  /**
   * The number of later flushes that may still store changed pages of these views: one that is in
   * progress, and the next.
   */
  flushesLeft = 2;
  /** False if all its views are held, so that the files need not outlast the last release. */
  lingers = true;
  /** The size of its files that the state no longer has. */
  retiredBytes = 0;

  constructor(files: Iterable<number>) {
    this.files = new Set(files);
  }

  /** Keeps the files until the returned function is called, which may happen more than once. */
  hold(): () => void {
    let isHeld = true;
    this.holders++;
    return () => {
      if (isHeld) this.holders--;
      isHeld = false;
    };
  }

  get isActive(): boolean {
    return this.holders > 0 || (this.lingers && this.idleTicks < idleTicksMax);
  }
}

/** About five seconds. Ticks are counted, so that a suspended process loses no view. */
const idleTicksMax = 10;

/** Knows which files may still be read (rule: checkpoints). */
export class FilePins {
  #pins: FilePin[] = [];

  add(files: Iterable<number>): FilePin {
    const pin = new FilePin(files);
    this.#pins = [...this.#pins.filter(({ isActive }) => isActive), pin];
    return pin;
  }

  /** Holds the files of every view that is in use, until the returned function is called. */
  hold(): () => void {
    // Leave out pins that are only held, or overlapping readers would pass them on forever.
    const used = this.#pins.filter((pin) => pin.isActive && pin.idleTicks < idleTicksMax);
    const releases = used.map((pin) => pin.hold());
    return () => {
      for (const release of releases) release();
    };
  }

  /** Notes that the state has given up a file. */
  retire(file: number, bytes: number): void {
    for (const pin of this.#pins) if (pin.files.has(file)) pin.retiredBytes += bytes;
  }

  needs(file: number): boolean {
    return this.#pins.some((pin) => pin.isActive && pin.files.has(file));
  }

  tick(): void {
    for (const pin of this.#pins) if (pin.idleTicks < idleTicksMax) pin.idleTicks++;
  }
}

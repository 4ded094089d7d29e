import { decodeRoot } from "../../store/storage/pages/root-file.ts";
import type { SimulatedDisk } from "../../store/storage/testing/simulated-disk.ts";
import type { Prng } from "../prng.ts";

const directory = "/data/pages";

export function isPagePath(path: string): boolean {
  return path.startsWith(directory);
}

/** Returns the number of the page file at `path`, or `undefined` for any other file. */
export function pageFileNumber(path: string): number | undefined {
  return path.endsWith(".pages")
    ? Number.parseInt(path.slice(directory.length + 1), 10)
    : undefined;
}

interface Flip {
  readonly path: string;
  /** A later file may have the same path. */
  readonly file: ReturnType<SimulatedDisk["fileAt"]>;
  readonly offset: number;
  readonly mask: number;
}

/** The page files and roots on a simulated disk, with the faults that were injected into them. */
export class PageFiles {
  readonly #disk: SimulatedDisk;
  #flips: Flip[] = [];

  constructor(disk: SimulatedDisk) {
    this.#disk = disk;
  }

  /** In the order of their numbers. */
  get paths(): readonly string[] {
    const names = this.#disk.directories.get(directory)?.names() ?? [];
    return names.map((name) => `${directory}/${name}`).sort();
  }

  get newestRoot(): string | undefined {
    return this.paths.filter((path) => path.endsWith(".root")).at(-1);
  }

  /** Returns the sizes of the page files that the root at `path` lists, by their numbers. */
  listedBy(path: string): ReadonlyMap<number, number> {
    const bytes = new Uint8Array(this.#disk.fileAt(path).size);
    this.readIntact(path, 0, bytes);
    return decodeRoot(path, bytes).files;
  }

  get hasFlips(): boolean {
    return this.#flips.length > 0;
  }

  /** Makes the next read of a page file fail with EIO. */
  failNextRead(): void {
    this.#disk.fail(({ kind, path }) => kind === "read" && path.endsWith(".pages"), "EIO", 1);
  }

  /** Flips a bit in any page file, or in the newest root. Returns where, unless there is none. */
  flipBit(kind: "pages" | "root", random: Prng): Pick<Flip, "path" | "offset"> | undefined {
    const paths = this.paths.filter(
      (path) => path.endsWith(`.${kind}`) && this.#disk.fileAt(path).size > 0,
    );
    if (paths.length === 0) return undefined;
    const path = kind === "root" ? paths.at(-1)! : random.pick(paths);
    const file = this.#disk.fileAt(path);
    const flip = { path, file, offset: random.below(file.size), mask: 1 << random.below(8) };
    this.#disk.flip(path, flip.offset, flip.mask);
    this.#flips.push(flip);
    return flip;
  }

  /** Undoes all flips. */
  mend(): void {
    for (const { path, offset, mask } of this.#remainingFlips())
      this.#disk.flip(path, offset, mask);
    this.#flips = [];
  }

  /** Undoes the flips in a copy of the disk. */
  mendCopy(copy: ReadonlyMap<string, Uint8Array>): void {
    for (const { path, offset, mask } of this.#remainingFlips()) copy.get(path)![offset]! ^= mask;
  }

  /** Reads what the node wrote, without injected faults. Returns false if the bytes are missing. */
  readIntact(path: string, position: number, target: Uint8Array): boolean {
    const file = this.#fileAt(path);
    if (file?.read(target, 0, target.length, position) !== target.length) return false;
    for (const flip of this.#flips) {
      const at = flip.offset - position;
      if (flip.file === file && at >= 0 && at < target.length) target[at]! ^= flip.mask;
    }
    return true;
  }

  #remainingFlips(): readonly Flip[] {
    return this.#flips.filter(({ path, file }) => this.#fileAt(path) === file);
  }

  #fileAt(path: string): Flip["file"] | undefined {
    return this.#disk.directories.get(directory)?.get(path.slice(directory.length + 1));
  }
}

import type { Random } from "../../../base/ports/random.ts";
import type { SimulatedFile } from "./simulated-file.ts";

/**
 * One change to a directory's entries. A rename is a single change, even across two directories.
 */
interface NameChange {
  readonly removes: string | undefined;
  readonly sets: { readonly name: string; readonly file: SimulatedFile } | undefined;
  /** The other half of a move between directories. A power loss keeps both halves or neither. */
  readonly other?: { readonly directory: SimulatedDirectory; readonly fate: MoveFate };
}

/** Whether a move survives a power loss, decided by the first of its two directories. */
interface MoveFate {
  isKept: boolean | undefined;
}

/** The entries of one simulated directory, both as currently visible and as durable. */
export class SimulatedDirectory {
  #names = new Map<string, SimulatedFile>();
  #durable = new Map<string, SimulatedFile>();
  #unsynced: NameChange[] = [];

  names(): readonly string[] {
    return [...this.#names.keys()];
  }

  get(name: string): SimulatedFile | undefined {
    return this.#names.get(name);
  }

  set(name: string, file: SimulatedFile): void {
    this.#change({ removes: undefined, sets: { name, file } });
  }

  remove(name: string): void {
    this.#change({ removes: name, sets: undefined });
  }

  /** Renames `from` to `to` in `target`, which may be this directory. */
  rename(from: string, target: SimulatedDirectory, to: string): void {
    const sets = { name: to, file: this.#names.get(from)! };
    if (target === this) {
      this.#change({ removes: from, sets });
      return;
    }
    const fate = { isKept: undefined };
    target.#change({ removes: undefined, sets, other: { directory: this, fate } });
    this.#change({ removes: from, sets: undefined, other: { directory: target, fate } });
  }

  sync(): void {
    const moves = this.#unsynced.flatMap(({ other }) => other ?? []);
    this.#durable = new Map(this.#names);
    this.#unsynced = [];
    for (const { directory, fate } of moves) directory.#land(fate);
  }

  /** Randomly keeps or drops each unsynced change. */
  powerLoss(random: Random): void {
    for (const change of this.#unsynced) {
      const isKept = change.other?.fate.isKept ?? random.next() < 0.5;
      if (change.other !== undefined) change.other.fate.isKept = isKept;
      if (isKept) apply(this.#durable, change);
    }
    this.#names = new Map(this.#durable);
    this.#unsynced = [];
  }

  files(): Iterable<SimulatedFile> {
    return new Set([...this.#names.values(), ...this.#durable.values()]);
  }

  /** Total size of the files in this directory. */
  get bytes(): number {
    let bytes = 0;
    for (const file of this.#names.values()) bytes += file.size;
    return bytes;
  }

  #change(change: NameChange): void {
    apply(this.#names, change);
    this.#unsynced.push(change);
  }

  /** Makes this half of a move durable, because the other directory was synced. */
  #land(fate: MoveFate): void {
    const change = this.#unsynced.find(({ other }) => other?.fate === fate);
    if (change === undefined) return;
    apply(this.#durable, change);
    this.#unsynced = this.#unsynced.filter((other) => other !== change);
  }
}

function apply(names: Map<string, SimulatedFile>, change: NameChange): void {
  if (change.removes !== undefined) names.delete(change.removes);
  if (change.sets !== undefined) names.set(change.sets.name, change.sets.file);
}

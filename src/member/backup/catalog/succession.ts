import { compareProgress, type Link, NO_PROGRESS, type Progress } from "../format/backup-name.ts";
import { guessedLinks } from "./old-succession.ts";
import { type Catalog, StoredLine } from "./stored-line.ts";

/** A link, with the line that it leads to. */
export interface Edge extends Link {
  readonly to: StoredLine;
  /** Whether the linking line accounts for every write of `to`, by holding it or setting it aside. */
  readonly covers: boolean;
  /** Like `covers`, for this link alone. */
  readonly isWhole: boolean;
}

/** The lines with writes for which a line without writes stands. */
interface Claim {
  readonly line: StoredLine;
  readonly writers: readonly StoredLine[];
  /** The generation of the latest link on the way that sets writes aside. */
  readonly decidedAt: number;
}

/** Works out from a target's links which lines are current (rule: backup-succession). */
export class Succession {
  /** The lines with writes that no other line accounts for. More than one is a fork. */
  readonly current: readonly StoredLine[];
  /** Has the lines with data, and all that they link to. A line's links count only from then on. */
  readonly #edges = new Map<StoredLine, readonly Edge[]>();
  /** The furthest state of each line that a link names. */
  readonly #linkedEnds: ReadonlyMap<string, Progress>;

  constructor(catalog: Catalog) {
    const recorded = [...catalog.values()]
      .flatMap(({ links }) => links)
      .sort((a, b) => compareProgress(a.upTo, b.upTo));
    this.#linkedEnds = new Map(recorded.map(({ other, upTo }) => [other, upTo]));
    const known = new Map(catalog);
    const withData = [...catalog.values()].filter(({ head }) => head !== undefined);
    const lines = new Set(withData);
    for (const line of lines) {
      const links = line.links.length > 0 ? line.links : guessedLinks(line, withData);
      const edges = links.map((link) => {
        const to = known.get(link.other) ?? new StoredLine(link.other, []);
        known.set(to.id, to);
        lines.add(to);
        // Of two lines that link to each other, the later decision holds.
        const isOverruled = to.generationFor(line) >= Math.max(1, line.generationFor(to));
        const covers =
          !isOverruled &&
          links.some(({ other, upTo }) => other === to.id && this.hasAllWrites(to, upTo));
        return { ...link, to, covers, isWhole: covers && this.hasAllWrites(to, link.upTo) };
      });
      this.#edges.set(line, edges);
    }
    this.current = this.#currentOf(withData);
  }

  /** Returns the state after a line's last write. Links still know the writes that have expired. */
  lastWriteOf({ id, head, written }: StoredLine): Progress {
    const linked = this.#linkedEnds.get(id) ?? NO_PROGRESS;
    return compareProgress(linked, head ?? NO_PROGRESS) > 0 ? linked : written;
  }

  hasAllWrites(line: StoredLine, state: Progress): boolean {
    return compareProgress(this.lastWriteOf(line), state) <= 0;
  }

  edgesOf(line: StoredLine): readonly Edge[] {
    return this.#edges.get(line) ?? [];
  }

  /** Returns `line` and all that it leads to through accepted edges, later lines first. */
  lineage(line: StoredLine, accepts: (edge: Edge) => boolean): StoredLine[] {
    const [seen, path, done] = [new Set([line]), [line], [] as StoredLine[]];
    while (path.length > 0) {
      const next = this.edgesOf(path.at(-1)!).find((one) => !seen.has(one.to) && accepts(one))?.to;
      if (next === undefined) done.push(path.pop()!);
      else {
        seen.add(next);
        path.push(next);
      }
    }
    return done.reverse();
  }

  /** Whether two lines go back to the same store. */
  areRelated(a: StoredLine, b: StoredLine): boolean {
    const clusters = new Set(this.lineage(a, isDescent).map(({ clusterId }) => clusterId));
    return this.lineage(b, isDescent).some(({ clusterId }) => clusters.has(clusterId));
  }

  /** Whether two lines hold the same writes, as a store and its unchanged copy do. */
  areEqual(a: StoredLine, b: StoredLine): boolean {
    return this.#originalOf(a) === this.#originalOf(b);
  }

  /** Counts the revisions that `line` holds and that no other current line holds. */
  writesOnlyIn(line: StoredLine): number {
    const others = this.current.filter((one) => one !== line).map((one) => this.holdings(one));
    let count = 0;
    for (const [part, revision] of this.holdings(line)) {
      const shared = Math.max(part.firstRevision, ...others.map((held) => held.get(part) ?? 0));
      if (part.head !== undefined) count += Math.max(0, revision - shared);
    }
    return count;
  }

  /** Maps `line`, and each line that it continues, to the last revision that `line` has of it. */
  holdings(line: StoredLine): Map<StoredLine, number> {
    const held = new Map([[line, line.written.revision]]);
    for (const part of held.keys()) {
      const edge = this.edgesOf(part).find(({ relation }) => relation === "continues");
      if (edge !== undefined) held.set(edge.to, edge.upTo.revision);
    }
    return held;
  }

  #originalOf(line: StoredLine): StoredLine {
    const copies = new Set(line.hasWrites ? [] : [line]);
    let original = line;
    for (const copy of copies) {
      const edge = this.edgesOf(copy).find((one) => one.relation === "continues" && one.isWhole);
      original = edge?.to ?? copy;
      if (edge !== undefined && !leadsToWrites(edge)) copies.add(original);
    }
    return original;
  }

  #currentOf(lines: readonly StoredLine[]): StoredLine[] {
    const covered = this.#coveredBy(this.#edges.keys());
    const tips = lines.filter((line) => !covered.has(line));
    // Decisions that were made at the same moment can cancel each other.
    if (tips.length === 0) return [...lines];
    const claims = tips
      .map((line) => this.#claimOf(line))
      .sort((a, b) => b.decidedAt - a.decidedAt || b.line.generation - a.line.generation);
    const rejected = [...this.#edges.values()]
      .flat()
      .flatMap(({ relation, covers, to }) => (relation === "rejects" && covers ? to : []));
    const settled = this.#coveredBy([...rejected, ...claims.flatMap(({ writers }) => writers)]);
    for (const line of rejected) settled.add(line);
    const current: StoredLine[] = [];
    for (const { line, writers } of claims) {
      if (writers.every((one) => settled.has(one))) continue;
      current.push(line);
      for (const one of this.#coveredBy([line])) settled.add(one);
    }
    return current.length > 0 ? current : [claims[0]!.line];
  }

  /** A line without writes stands for the lines whose place it took, until they write again. */
  #claimOf(line: StoredLine): Claim {
    if (line.hasWrites) return { line, writers: [line], decidedAt: 0 };
    const [idle, writers] = [new Set([line]), [] as StoredLine[]];
    let decidedAt = 0;
    for (const one of idle) {
      const edges = this.edgesOf(one);
      const decisions = edges.filter(({ relation }) => relation !== "continues");
      decidedAt = Math.max(decidedAt, ...decisions.map(({ generation }) => generation));
      const replaced = decisions.filter(isPredecessor);
      const before = replaced.length > 0 ? replaced : edges.filter(isPredecessor);
      if (before.length === 0 && !beganEmpty(one)) writers.push(one);
      for (const edge of before.filter(({ covers }) => covers)) {
        if (leadsToWrites(edge)) writers.push(edge.to);
        else if (edge.relation !== "continues" && beganEmpty(edge.to)) writers.push(one);
        else idle.add(edge.to);
      }
    }
    return { line, writers, decidedAt };
  }

  #coveredBy(lines: Iterable<StoredLine>): Set<StoredLine> {
    const [seen, covered] = [new Set(lines), new Set<StoredLine>()];
    for (const line of seen) {
      for (const { to } of this.edgesOf(line).filter(({ covers }) => covers)) {
        seen.add(to);
        covered.add(to);
      }
    }
    return covered;
  }
}

/** Whether the edge leads to an earlier line of the same store. */
export function isDescent({ relation }: Edge): boolean {
  return relation === "continues" || relation === "replaces";
}

/** Whether the edge leads to a line that was in use before, rather than to a rival. */
export function isPredecessor({ relation }: Edge): boolean {
  return relation !== "rejects";
}

/** A line whose end has been deleted may have had writes there. */
function leadsToWrites({ to, upTo }: Edge): boolean {
  return to.hasWrites || compareProgress(to.head ?? NO_PROGRESS, upTo) < 0;
}

function beganEmpty({ birth }: StoredLine): boolean {
  return birth.revision === 0;
}

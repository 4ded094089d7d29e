import {
  compareProgress,
  type Link,
  NO_PROGRESS,
  named,
  type Stored,
} from "../format/backup-name.ts";
import type { BackupTarget } from "../targets/backup-target.ts";
import { type Choice, chosenLine } from "./choose-backup.ts";
import { type Catalog, readCatalog, type StoredLine } from "./stored-line.ts";
import { Succession } from "./succession.ts";

/** Stores an object that says everything in its name, so that a listing is enough to read it. */
export function writeRecord(target: BackupTarget, { name }: Stored): Promise<void> {
  return target.write(name, explanation(), 0);
}

async function* explanation(): AsyncGenerator<Uint8Array> {
  yield Buffer.from("d-engine reads only the name of this file. It belongs with the backups.\n");
}

/** Returns a link that comes after all in `catalog`. By default, it reaches the end of `to`. */
export function linkTo(
  catalog: Catalog,
  relation: Link["relation"],
  to: StoredLine,
  state = to.head ?? NO_PROGRESS,
): Link {
  const succession = new Succession(catalog);
  const hasWhatIsLeft =
    compareProgress(to.written, state) <= 0 && compareProgress(state, to.head ?? NO_PROGRESS) <= 0;
  // Expired writes of a line that is not current live on in its successor.
  const isWhole =
    relation !== "continues" ||
    succession.hasAllWrites(to, state) ||
    succession.current.includes(to);
  // The link leaves out transient changes, which would look like writes once they expire.
  const { revision, authRevision } = hasWhatIsLeft && isWhole ? succession.lastWriteOf(to) : state;
  let generation = 1;
  for (const line of catalog.values()) generation = Math.max(generation, line.generation + 1);
  return { relation, other: to.id, upTo: { revision, authRevision }, generation };
}

/**
 * Makes one line current, until another one writes again. Resolves to that line, and to those that
 * were current before. Deletes nothing, and can be repeated after a failure.
 */
export async function recordChoice(target: BackupTarget, given: Pick<Choice, "cluster" | "nowMs">) {
  const catalog = await readCatalog(target);
  const succession = new Succession(catalog);
  const { current } = succession;
  const wanted = chosenLine(catalog, succession, { ...given, shown: target.describe("") });
  const line = current.find((one) => succession.areEqual(one, wanted)) ?? wanted;
  const rivals = current.filter((one) => one !== line);
  const successors = [...catalog.values()].filter((one) =>
    succession.edgesOf(one).some(({ to, covers }) => to === line && covers),
  );
  // A line without writes counts only as long as it stands for another one.
  const relation = line.hasWrites || current.includes(line) ? "rejects" : "follows";
  const facts = { ...line.head!, atMs: Math.floor(given.nowMs), isEncrypted: false };
  // In this order, an interrupted choice leaves a fork, and never a wrong winner.
  for (const other of new Set([...successors, ...rivals])) {
    await writeRecord(target, named(facts, { kind: "link", ...linkTo(catalog, relation, other) }));
  }
  return { catalog, line, rivals };
}

import { type Catalog, StoredLine } from "../catalog/stored-line.ts";
import { Succession } from "../catalog/succession.ts";
import type { BackupKey } from "../format/backup-key.ts";
import {
  compareProgress,
  NO_PROGRESS,
  type Progress,
  type StoredPiece,
} from "../format/backup-name.ts";
import { groupsOf } from "../format/piece-format.ts";
import { readPiece } from "../targets/backup-source.ts";
import type { BackupTarget } from "../targets/backup-target.ts";
import type { BackedUpNode } from "./backed-up-node.ts";
import { findLine } from "./find-line.ts";

/**
 * How a directory compares with the backups (rule: restore-if-behind).
 *
 * - `fit`: it has all their writes, has writes that they lack, or has gone back on purpose.
 * - `behind`: `ahead` has all its writes, and more.
 * - `unknown`: they are of `ahead`, and have nothing in common with it.
 */
export type Standing =
  { readonly kind: "fit" } | { readonly kind: "behind" | "unknown"; readonly ahead: StoredLine };

export interface StandingSetup {
  readonly node: BackedUpNode;
  readonly catalog: Catalog;
  readonly target: BackupTarget;
  readonly key: BackupKey;
}

/** A line, and how much of it some store has. */
interface Part {
  readonly line: StoredLine;
  readonly held: Progress;
}

const fit: Standing = { kind: "fit" };
/** How far back the last write is looked for. */
const revisionsMax = 100_000;

/** Compares a node that has caught up, and has uploaded nothing yet, with a listing. */
export async function standingOf(setup: StandingSetup): Promise<Standing> {
  const { node, catalog } = setup;
  const succession = new Succession(catalog);
  const current = succession.current.filter(({ head }) => compareProgress(head!, NO_PROGRESS) > 0);
  if (current.length === 0) return fit;
  const state = lastWriteOf(node);
  // Both sides of a fork may have reached the node's revision, and only their pieces tell them apart.
  const differing = new Set<string>();
  for (;;) {
    const own = await ownPart(setup, state, differing);
    if (own === "fit") return fit;
    if (own === "unknown") return { kind: "unknown", ahead: current[0]! };
    if (differing.has(own.line.id)) return fit;
    const mine = partsOf(own, succession);
    const orders = current.map((line) =>
      order(mine, partsOf({ line, held: line.written }, succession)),
    );
    const ahead = orders.includes("same") ? undefined : current[orders.indexOf("behind")];
    const mayDiffer =
      own.line.clusterId === node.clusterId &&
      (ahead !== undefined || isBeyond(own.line.written, state));
    if (!mayDiffer || !(await hasDiverged(setup, own.line, state.revision)))
      return ahead === undefined ? fit : { kind: "behind", ahead };
    differing.add(own.line.id);
  }
}

/** Returns the node's state without the transient changes at its end. */
function lastWriteOf(node: BackedUpNode): Progress {
  const opening = node.opening();
  const first = Math.max(node.origin?.firstRevision ?? 0, opening.revision - revisionsMax);
  let { revision } = opening;
  while (revision > first && !node.hasWrites(revision - 1, revision)) revision--;
  return { revision, authRevision: opening.authRevision };
}

/** Finds the line that has all of the node's writes. */
async function ownPart(
  { node, catalog, target }: StandingSetup,
  state: Progress,
  differing: ReadonlySet<string>,
): Promise<Part | "fit" | "unknown"> {
  const { id, birth, links } = await findLine(catalog, node, target.describe(""), differing);
  const within = (line: StoredLine, end: Progress): Part | "fit" =>
    isBeyond(state, end) ? "fit" : { line, held: state };
  const line = catalog.get(id);
  if (line?.head !== undefined) return within(line, line.head);
  // Retention deletes a line's data before the links that name it.
  const named = [...catalog.values()]
    .flatMap((one) => one.links)
    .find(({ other, relation }) => other === node.clusterId && relation === "continues");
  if (named !== undefined && catalog.get(named.other)?.head === undefined)
    return within(new StoredLine(named.other, []), named.upTo);

  const link = links.find(({ relation }) => relation === "continues");
  if (link === undefined) return links.length > 0 || line !== undefined ? "fit" : "unknown";
  const parent = catalog.get(link.other) ?? new StoredLine(link.other, []);
  if (parent.clusterId === node.clusterId) return within(parent, parent.head ?? link.upTo);
  // What is left is a restored directory that has no backup yet.
  if (compareProgress(link.upTo, NO_PROGRESS) === 0 && parent.id !== node.origin?.parent)
    return "unknown";
  const isUntouched = node.origin?.isLatest && !node.origin.isChosen && !isBeyond(state, birth);
  return isUntouched ? { line: parent, held: link.upTo } : "fit";
}

/** Lists `part` and what it continues, latest first. Transient changes do not count. */
function partsOf(
  { line, held }: Part,
  succession: Succession,
  later: readonly Part[] = [],
): Part[] {
  const written = line.head === undefined ? held : succession.lastWriteOf(line);
  const parts = [...later, { line, held: compareProgress(held, written) < 0 ? held : written }];
  const edge = succession.edgesOf(line).find(({ relation }) => relation === "continues");
  if (edge === undefined || parts.some((one) => one.line.id === edge.to.id)) return parts;
  return partsOf({ line: edge.to, held: edge.upTo }, succession, parts);
}

function order(mine: readonly Part[], theirs: readonly Part[]): "same" | "behind" | "other" {
  if (hasMore(mine, theirs)) return "other";
  return hasMore(theirs, mine) ? "behind" : "same";
}

/** Whether `parts` has a write that `others` lacks. */
function hasMore(parts: readonly Part[], others: readonly Part[]): boolean {
  return parts.some(({ line, held }) => {
    const shared = others.find((other) => other.line.id === line.id)?.held ?? NO_PROGRESS;
    return isBeyond(held, shared) && isBeyond(held, line.birth);
  });
}

function isBeyond(a: Progress, b: Progress): boolean {
  return a.revision > b.revision || a.authRevision > b.authRevision;
}

/**
 * Whether `line` reached `revision` by another write than the node did. A copy of a directory that
 * was written to without backups has revisions that the original has used too.
 */
async function hasDiverged(
  { node, target, key }: StandingSetup,
  line: StoredLine,
  revision: number,
): Promise<boolean> {
  const isBefore = (piece: StoredPiece) => piece.revision < revision;
  const piece = line.pieces.find((one) => !isBefore(one));
  if (piece === undefined) return false;
  const earlier = [...line.pieces, ...line.objects.filter((one) => one.kind === "start")].some(
    (one) =>
      one.revision < revision &&
      one.series === piece.series &&
      (one.kind === "piece" ? one.to : one.position).index === piece.from.index,
  );
  const body = await readPiece(target, piece, key);
  const groups = groupsOf(body, piece.from.index, piece.to.index, target.describe(piece.name));
  const at = groups.findIndex((group) => (group.revision ?? 0) >= revision);
  const group = groups[at];
  if (group === undefined || (at === 0 && !earlier)) return false;
  // Either command comes no later than the write, so a node with that write has it too.
  const logged = group.commands.at(group.revision === revision ? -1 : 0);
  if (logged === undefined) return false;
  if (logged.index > node.opening().index) return true;
  const payload = (await node.readLog(logged.index, logged.index + 1, 1))?.[0]?.payload;
  if (payload === undefined) return false;
  return payload.kind !== "command" || Buffer.compare(payload.command, logged.command) !== 0;
}

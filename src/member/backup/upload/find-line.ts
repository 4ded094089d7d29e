import { randomInt } from "node:crypto";
import type { StoreOrigin } from "../../../raft/ports/storage-engine.ts";
import { exactSelectorOf, pointText } from "../catalog/choose-backup.ts";
import { linkTo } from "../catalog/line-records.ts";
import { type Catalog, StoredLine } from "../catalog/stored-line.ts";
import { isDescent, Succession } from "../catalog/succession.ts";
import { compareProgress, type Link, NO_PROGRESS, type Progress } from "../format/backup-name.ts";
import type { BackedUpNode } from "./backed-up-node.ts";
import { positionAt, UNKNOWN_TAG } from "./cut-piece.ts";

/** The line under which a store uploads. */
export interface FoundLine {
  readonly id: string;
  /** Up to this state, the line has no writes of its own. */
  readonly birth: Progress;
  /** The links that a new line must record before its first backup. */
  readonly links: readonly Link[];
  readonly warning?: string | undefined;
}

/**
 * Returns the line that the node's directory continues, or a new one (rule: backup-succession).
 * `differing` names the lines that are known to have other writes than the node.
 */
export async function findLine(
  catalog: Catalog,
  node: BackedUpNode,
  shown: string,
  differing?: ReadonlySet<string>,
): Promise<FoundLine> {
  const [opening, authors, place] = [node.opening(), node.authors(), await node.place()];
  const lines = [...catalog.values()]
    .filter((line) => line.clusterId === node.clusterId && (line.head ?? line.homes[0]))
    .sort((a, b) => b.generation - a.generation);
  const ends = new Map<StoredLine, LineEnd>();
  const recorded = [...catalog.values()].flatMap(({ links }) => links);
  for (const line of lines) {
    // Retention may have deleted the end of a line, but not the links that name it.
    const isAhead = recorded.some(
      ({ other, upTo }) => other === line.id && compareProgress(upTo, opening) > 0,
    );
    if (differing?.has(line.id)) ends.set(line, "differs");
    else ends.set(line, isAhead ? "ahead" : await findEnd(line, node));
  }
  const isInLog = (line: StoredLine) => ends.get(line) === "held";
  // A cluster that is wiped and bootstrapped again has the same id, but other authors.
  const kin = lines.filter(
    (line) => isInLog(line) || line.objects.some(({ author }) => authors.includes(author)),
  );
  if (kin.length === 0) {
    const isTaken = lines.length > 0 || recorded.some(({ other }) => other === node.clusterId);
    const line = firstLine(catalog, node, isTaken ? newBranch(node) : node.clusterId, shown);
    // A restore from this target chose its point on purpose, and needs no warning.
    if (line.links.some(({ relation }) => relation === "continues")) return line;
    const why = "was repaired, or restored from elsewhere";
    return { ...line, warning: replacementText(catalog, line.links, why) };
  }
  const here = kin.filter((line) => !isOfAnotherCopy(line, node.author, place));
  const own = here.find(isInLog) ?? (ends.get(here[0]!) === "unknown" ? here[0] : undefined);
  if (own !== undefined) return { id: own.id, birth: own.birth, links: [] };

  const { parent, held } = parentOf([...kin.filter(isInLog), ...here, ...kin], ends, opening);
  const links = linksOf(catalog, { parent, held, isCopy: true });
  const warning = replacementText(
    catalog,
    links,
    `is an earlier copy, at revision ${opening.revision}`,
  );
  return { id: newBranch(node), birth: held ?? NO_PROGRESS, links, warning };
}

/** Returns the line of which a copy has the most. Among equals, the first one wins. */
function parentOf(
  lines: readonly StoredLine[],
  ends: ReadonlyMap<StoredLine, LineEnd>,
  opening: Progress,
): Descent {
  const [best] = lines
    .filter(
      (line) =>
        line.head && ends.get(line) !== "differs" && compareProgress(line.birth, opening) <= 0,
    )
    .map((parent) => ({ parent, held: ends.get(parent) === "ahead" ? opening : parent.head! }))
    .sort((a, b) => compareProgress(b.held, a.held));
  return best ?? { parent: lines[0]! };
}

/** Says which writes a new line sets aside. `why` follows the words "this directory". */
function replacementText(
  catalog: Catalog,
  links: readonly Link[],
  why: string,
): string | undefined {
  const link = links.find(({ relation }) => relation === "replaces" || relation === "follows");
  const replaced = catalog.get(link?.other ?? "");
  return (
    replaced &&
    `this directory ${why}, and may lack writes that are in the backups. Those end at ` +
      `${pointText(replaced.head!)}. From now on, a restore brings back this directory's data. ` +
      `To get the other writes, restore with --cluster ${exactSelectorOf(replaced)}`
  );
}

/** Returns the id of one more line of the node's cluster. */
export function newBranch({ clusterId }: BackedUpNode): string {
  return `${clusterId}_${randomInt(2 ** 28, 2 ** 32).toString(16)}`;
}

/** How the end of a line compares with the log that the node had when it began to lead. */
type LineEnd = "held" | "ahead" | "differs" | "unknown";

async function findEnd(line: StoredLine, node: BackedUpNode): Promise<LineEnd> {
  const [{ head }, opening] = [line, node.opening()];
  if (head === undefined) return "unknown";
  if (compareProgress(head, opening) > 0) return "ahead";
  const position = head.kind === "piece" ? head.to : line.startOf(head)?.position;
  if (position === undefined) return "unknown";
  if (position.index > opening.index) return "differs";
  const own = await positionAt(node, position.index);
  if (own === undefined || position.tag === UNKNOWN_TAG) return "unknown";
  return own.tag === position.tag ? "held" : "differs";
}

/** Two copies of a directory must not share a line, because both may be running. */
function isOfAnotherCopy({ homes }: StoredLine, author: string, place: string): boolean {
  const own = homes.filter((home) => home.author === author);
  return own.length > 0 && own.every((home) => home.place !== place);
}

function firstLine(catalog: Catalog, node: BackedUpNode, id: string, shown: string): FoundLine {
  const { origin } = node;
  if (origin === undefined) return { id, birth: NO_PROGRESS, links: [] };
  const { held, firstRevision: revision = 0 } = origin;
  const birth = { revision, authRevision: (held ?? node.opening()).authRevision };
  // A repair knows only the cluster, whose first line may have expired.
  const parent =
    catalog.get(origin.parent ?? "") ??
    [...catalog.values()].find(({ clusterId }) => !held && clusterId === origin.parent);
  const isLinked = [...catalog.values()].some(({ links }) =>
    links.some(({ other }) => other === origin.parent),
  );
  if (parent !== undefined || isLinked) {
    return {
      id,
      birth,
      links: linksOf(catalog, { ...origin, parent: parent ?? new StoredLine(origin.parent!, []) }),
    };
  }
  const { current } = new Succession(catalog);
  if (origin.target === shown) {
    // The parent has expired, so this directory holds nothing of the lines that are left.
    return {
      id,
      birth,
      links: current.map((line) => linkTo(catalog, "continues", line, NO_PROGRESS)),
    };
  }
  const isFromFile = held === undefined && !node.hasWrites(revision, node.opening().revision);
  // Without a common position, only the time shows that a store has not just moved to this target.
  const earlier = current.filter(({ head }) => isFromFile || head!.atMs <= origin.restoredAtMs);
  return { id, birth, links: earlier.map((line) => linkTo(catalog, "follows", line)) };
}

interface Descent extends Pick<StoreOrigin, "held" | "isLatest" | "isChosen"> {
  readonly parent: StoredLine;
  readonly isCopy?: boolean;
}

function linksOf(catalog: Catalog, { parent, held, isLatest, isChosen, isCopy }: Descent): Link[] {
  const succession = new Succession(catalog);
  const { current } = succession;
  const related = current.filter((line) => succession.areRelated(line, parent));
  const heirs = related.filter((line) =>
    succession.lineage(line, (edge) => isDescent(edge) && edge.isWhole).includes(parent),
  );
  // Going back within one side of a fork does not decide the fork.
  const [latest] = [related, heirs].find(({ length }) => length === 1) ?? [];
  const isComplete = held !== undefined && succession.hasAllWrites(parent, held);
  // Moving the directory of a rejected store must not overrule the choice.
  const isRejected = [...catalog.values()]
    .flatMap((line) => succession.edgesOf(line))
    .some(
      (edge) => edge.relation === "rejects" && edge.isWhole && succession.areEqual(edge.to, parent),
    );
  const isSame = latest && isComplete && succession.areEqual(latest, parent);
  const hasGoneBack = latest && !isLatest && !isSame && !(isComplete && isCopy && isRejected);
  // A line that has gone back to the same state has already set the later writes aside.
  const [continued, upTo] = isSame && !isLatest ? [latest, latest.head] : [parent, held];
  const rivals = isChosen ? current.filter((line) => line !== latest && line !== parent) : [];
  return [
    ...(upTo ? [linkTo(catalog, "continues", continued, upTo)] : []),
    ...(hasGoneBack ? [linkTo(catalog, "replaces", latest)] : []),
    ...rivals.map((line) => linkTo(catalog, "rejects", line)),
  ];
}

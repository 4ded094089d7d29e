import type { FieldKind, Trait, Traits } from "./item-traits.ts";
import { indexesBy } from "./pair-items.ts";

/** One version of an array. */
export interface ItemList {
  readonly items: readonly (Traits | undefined)[];
  /** Whether the item at an index still lacks a partner. */
  readonly isOpen: (at: number) => boolean;
}

type Items = ItemList["items"];
type Mark = (traits: Traits) => string | undefined;

/**
 * Maps indexes of `after` to those of the items in `before` that they are copies of, edited or not.
 * A pair needs evidence, because an item that replaces another must not get its fields.
 */
export function pairEditedItems(before: ItemList, after: ItemList): Map<number, number> {
  const pairs = new Map<number, number>();
  const open = ({ items, isOpen }: ItemList) =>
    items.map((one, at) => (isOpen(at) ? one : undefined));
  const [oldLeft, newLeft] = [open(before), open(after)];
  const pair = (from: number, to: number): void => {
    const [old, now] = [oldLeft[from], newLeft[to]];
    if (old === undefined || now === undefined || areDifferent(old, now)) return;
    pairs.set(to, from);
    oldLeft[from] = newLeft[to] = undefined;
  };
  const pairAlike = (mark: Mark): void => {
    const olds = indexesBy(oldLeft, mark);
    for (const [text, indexes] of indexesBy(newLeft, mark)) {
      const candidates = olds.get(text);
      // Items that look alike are paired in order, which is wrong if one was added or removed.
      if (candidates?.length !== indexes.length) continue;
      for (const [at, to] of indexes.entries()) pair(candidates[at]!, to);
    }
  };
  pairAlike(markOf(() => true));
  if (!oldLeft.some(Boolean) || !newLeft.some(Boolean)) return pairs;

  const [oldOwners, newOwners] = [ownersOf(before.items), ownersOf(after.items)];
  /** Returns the index in `before` of the only item with this trait, if `after` has only one too. */
  const ownerOf = (path: string, trait: Trait): number | undefined => {
    const text = textOf(path, trait);
    return newOwners.get(text) === undefined ? undefined : oldOwners.get(text);
  };
  for (const kind of ["id", "name", "title", "reference"] as const) {
    for (const [to, traits] of newLeft.entries()) {
      for (const [path, trait] of traits ?? []) {
        const from = trait.kind === kind ? ownerOf(path, trait) : undefined;
        if (from !== undefined) pair(from, to);
      }
    }
  }
  for (const mark of weakerMarks) pairAlike(mark);
  if (before.items.length !== after.items.length) return pairs;

  // `list.map(edit)` leaves no item as it was, and a replacement leaves all others.
  const isMapped = before.items.length > 1 && oldLeft.every(Boolean) && newLeft.every(Boolean);
  for (const [at, now] of newLeft.entries()) {
    const old = oldLeft[at];
    if (old === undefined || now === undefined) continue;
    const isOwn = (path: string, trait: Trait) => ownerOf(path, trait) === at;
    if (isEditedInPlace(old, now, isOwn, isMapped)) pair(at, at);
  }
  return pairs;
}

const isOwnText = ({ value, isNested }: Trait) => !isNested && typeof value === "string";
/** Texts name an item more often than numbers, flags and inner objects do. */
const weakerMarks: readonly Mark[] = [
  markOf(({ kind }) => kind === "id"),
  markOf(({ isNested }) => !isNested),
  markOf(isOwnText),
  markOf((trait) => isOwnText(trait) && trait.kind !== "category"),
];

/** The surest kind of field that both items have decides. */
function areDifferent(a: Traits, b: Traits): boolean {
  const compare = (kind: FieldKind): boolean[] =>
    [...a]
      .filter(([path, trait]) => trait.kind === kind && b.has(path))
      .map(([path, { value }]) => b.get(path)!.value === value);
  const ids = compare("id");
  if (ids.length > 0) return ids.includes(false);
  const names = compare("name");
  if (names.length > 0) return !names.includes(true);
  const [titles, references] = [compare("title"), compare("reference")];
  if (titles.includes(true)) return false;
  return references.length > 0 ? references.includes(false) : titles.length > 0;
}

/** Weighs the changed values of an item against those that it has kept, and no other item has. */
function isEditedInPlace(
  old: Traits,
  now: Traits,
  isOwn: (path: string, trait: Trait) => boolean,
  isMapped: boolean,
): boolean {
  let [kept, changed, hasNewText, keepsAll] = [0, 0, false, true];
  for (const [path, trait] of old) {
    if (typeof trait.value === "boolean") continue;
    if (now.get(path)?.value === trait.value) {
      if (trait.kind !== "category" && isOwn(path, trait)) kept += 1;
      continue;
    }
    keepsAll = false;
    if (now.has(path)) changed += 1;
    hasNewText ||= typeof trait.value === "string";
  }
  // Only flags have changed, or fields were added.
  if (keepsAll) return true;
  if (hasNewText) return kept > changed;
  return isMapped || (kept > 0 && kept >= changed);
}

/** Maps each trait to the index of the item that has it, or to `undefined` if several do. */
function ownersOf(items: Items): Map<string, number | undefined> {
  const owners = new Map<string, number | undefined>();
  for (const [at, traits] of items.entries()) {
    for (const [path, trait] of traits ?? []) {
      const text = textOf(path, trait);
      owners.set(text, owners.has(text) ? undefined : at);
    }
  }
  return owners;
}

function markOf(counts: (trait: Trait) => boolean): Mark {
  return (traits) => {
    const counted = [...traits].filter(([, trait]) => counts(trait));
    return counted.map(([path, trait]) => textOf(path, trait)).join("\n") || undefined;
  };
}

function textOf(path: string, { value }: Trait): string {
  return `${path}=${typeof value === "string" ? JSON.stringify(value) : String(value)}`;
}

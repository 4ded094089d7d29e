/** The fields by which an object is recognized after it has been copied, edited or moved. */
export interface Marks {
  readonly id: string | undefined;
  /** All fields that are not objects. */
  readonly scalars: string | undefined;
  /** All strings. They name an item more often than numbers and flags do. */
  readonly texts: string | undefined;
}

type Items = readonly (Marks | undefined)[];

export function marksOf(value: object): Marks {
  const fields = Object.entries(value)
    .filter(([, field]) => field !== undefined && Object(field) !== field)
    .sort(([a], [b]) => (a < b ? -1 : 1));
  const join = (some: typeof fields) => (some.length === 0 ? undefined : some.join("\n"));
  return {
    id: join(fields.filter(([name, field]) => name === "id" && field !== null)),
    scalars: join(fields),
    texts: join(fields.filter(([, field]) => typeof field === "string")),
  };
}

/** Objects with different ids are different things, whatever else they share. */
export function mayBeSame(a: Marks, b: Marks): boolean {
  return a.id === undefined || b.id === undefined || a.id === b.id;
}

/**
 * Maps indexes of a schema's output `after` to those of the same items in its input `before`. A schema
 * may sort or rewrite items, but replaces none, so the position is the last resort. The surest evidence
 * is used first. Items that are `undefined` take no part.
 */
export function pairItems(before: Items, after: Items): Map<number, number> {
  const pairs = new Map<number, number>();
  const [oldLeft, newLeft] = [[...before], [...after]];
  const rules: ((marks: Marks, at: number) => unknown)[] = [
    ({ scalars }) => scalars,
    ({ id }) => id,
    ({ texts }) => texts,
    (_, at) => (before.length === after.length ? at : undefined),
  ];
  for (const rule of rules) {
    const olds = indexesBy(oldLeft, rule);
    for (const [mark, indexes] of indexesBy(newLeft, rule)) {
      const candidates = olds.get(mark);
      // Items that look alike are paired in order, which is wrong if one was added or removed.
      if (candidates?.length !== indexes.length) continue;
      for (const [at, to] of indexes.entries()) {
        const from = candidates[at]!;
        if (!mayBeSame(before[from]!, after[to]!)) continue;
        pairs.set(to, from);
        oldLeft[from] = newLeft[to] = undefined;
      }
    }
  }
  return pairs;
}

/** Groups the indexes of the items by their marks. Leaves out the items that have none. */
export function indexesBy<Item extends object>(
  items: readonly (Item | undefined)[],
  markOf: (item: Item, at: number) => unknown,
): Map<unknown, number[]> {
  const groups = new Map<unknown, number[]>();
  for (const [at, item] of items.entries()) {
    const mark = item && markOf(item, at);
    if (mark === undefined) continue;
    if (!groups.has(mark)) groups.set(mark, []);
    groups.get(mark)!.push(at);
  }
  return groups;
}

import sortedBtree from "sorted-btree";

/**
 * A copy-on-write B+tree: `clone` is cheap because nodes are shared until one side modifies them.
 */
export type BTree<Key, Value> = sortedBtree.default<Key, Value>;

type BTreeClass = typeof sortedBtree.default;

// The package is CommonJS with a `default` export. Node.js gives an ES module the exports object,
// whereas bundlers and vitest give it the class itself.
const imported: { readonly default?: BTreeClass } | BTreeClass = sortedBtree;

export const BTree: BTreeClass = (
  "default" in imported ? imported.default : imported
) as BTreeClass;

import { VERSIONS } from "../releases.mjs";
import { loadProduct } from "./product.ts";
import { askedBefore, readNodes, readSingleNode, readTables } from "./read-lists.ts";

/** Groups of lists, by what they need: no node, two nodes, or one node with the etcd API. */
export type ListGroup = "tables" | "nodes" | "single-node";

/** Prints a group of lists of a checkout as JSON, for the tests. */
export async function print(group: ListGroup, checkout: string, released: string): Promise<void> {
  const product = await loadProduct(checkout);
  const readers = {
    tables: () => readTables(product, askedBefore(released, VERSIONS)),
    nodes: () => readNodes(product),
    "single-node": () => readSingleNode(product),
  };
  process.stdout.write(`${JSON.stringify(await readers[group]())}\n`);
}

import { readFileSync } from "node:fs";

/** The number and size of the live objects of each class. */
export type Census = ReadonlyMap<string, { readonly count: number; readonly bytes: number }>;

interface HeapSnapshot {
  readonly snapshot: {
    readonly meta: { node_fields: string[]; node_types: [string[]]; edge_types: [string[]] };
  };
  /** The type, name and target of each node's edges, in the order of the nodes. */
  readonly edges: readonly number[];
  readonly nodes: readonly number[];
  readonly strings: readonly string[];
}

/** V8's compilers keep adding these for hours. Native memory is judged apart, with a wider limit. */
const leftOutTypes = ["code", "object shape", "native"];
const leftOutName = "system / WeakArrayList";
const namedTypes = ["object", "closure", "hidden"];

/** Reads a heap snapshot. Its sizes are exact, while `heapUsed` varies by hundreds of kilobytes. */
export function readCensus(file: string): Census {
  const heap = JSON.parse(readFileSync(file, "utf8")) as HeapSnapshot;
  const { snapshot, nodes, strings } = heap;
  const sources = sourcesOf(heap);
  const {
    node_fields: fields,
    node_types: [types],
  } = snapshot.meta;
  const [typeAt, nameAt, sizeAt] = ["type", "name", "self_size"].map((one) => fields.indexOf(one));
  const census = new Map<string, { count: number; bytes: number }>();
  for (let at = 0; at < nodes.length; at += fields.length) {
    const [type, name] = [types[nodes[at + typeAt!]!]!, strings[nodes[at + nameAt!]!]!];
    if (leftOutTypes.includes(type) || name === leftOutName || sources.has(at)) continue;
    const key = namedTypes.includes(type) ? `${type} ${name}` : type;
    const { count = 0, bytes = 0 } = census.get(key) ?? {};
    census.set(key, { count: count + 1, bytes: bytes + nodes[at + sizeAt!]! });
  }
  return census;
}

/** Finds the source texts of scripts. The package compiles a module only when it is first used. */
function sourcesOf({ snapshot: { meta }, nodes, edges, strings }: HeapSnapshot): Set<number> {
  const [typeAt, edgesAt] = ["type", "edge_count"].map((one) => meta.node_fields.indexOf(one));
  const [code, internal] = [
    meta.node_types[0].indexOf("code"),
    meta.edge_types[0].indexOf("internal"),
  ];
  const sources = new Set<number>();
  for (let at = 0, edge = 0; at < nodes.length; at += meta.node_fields.length) {
    for (const end = edge + 3 * nodes[at + edgesAt!]!; edge < end; edge += 3) {
      const isOfCode = nodes[at + typeAt!] === code && edges[edge] === internal;
      if (isOfCode && strings[edges[edge + 1]!] === "source") sources.add(edges[edge + 2]!);
    }
  }
  return sources;
}

/** Returns the growth in bytes, and names the classes that have grown most. */
export function compareCensuses(before: Census, after: Census): { grown: number; hint: string } {
  const changes = [...new Set([...before.keys(), ...after.keys()])].map((key) => {
    const change = (field: "count" | "bytes") =>
      (after.get(key)?.[field] ?? 0) - (before.get(key)?.[field] ?? 0);
    return { key, count: change("count"), bytes: change("bytes") };
  });
  const largest = changes.sort((a, b) => b.bytes - a.bytes).slice(0, 5);
  return {
    grown: changes.reduce((sum, { bytes }) => sum + bytes, 0),
    hint: largest.map(({ key, count, bytes }) => `${count} × ${key} (${bytes} bytes)`).join(", "),
  };
}

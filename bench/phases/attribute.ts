/** The subset of a V8 CPU profile that we read. Times are in microseconds. */
export interface Profile {
  readonly nodes: readonly ProfileNode[];
  readonly samples?: readonly number[] | undefined;
  readonly timeDeltas?: readonly number[] | undefined;
}

interface ProfileNode {
  readonly id: number;
  readonly callFrame: { readonly functionName: string; readonly url: string };
  readonly children?: readonly number[] | undefined;
}

/**
 * The phases of a put in execution order, then overhead. Idle and profiler time is not charged to
 * puts.
 */
export const PHASES = [
  "callers",
  "client: limits, encode",
  "intake: queues, mailbox",
  "core: step",
  "log: encode, checksum",
  "log: hand over to write",
  "apply to the store",
  "reply",
  "garbage collector",
  "event loop, native code",
  "idle",
  "profiler",
] as const;
export type Phase = (typeof PHASES)[number];

/** Maps a function's file to its phase. The first match wins. */
const phaseByFile: readonly (readonly [RegExp, Phase])[] = [
  [/\/core\/dist\//, "core: step"],
  [/\/kv\/dist\//, "apply to the store"],
  [/\/sorted-btree\//, "apply to the store"],
  [/\/(storage\/dist\/node|platform\/dist\/threads)\//, "log: hand over to write"],
  [/\/storage\/dist\//, "log: encode, checksum"],
  [/\/node\/dist\/driver\/(?:apply-pipeline|waiter|metrics\/latenc)/, "reply"],
  [/\/node\/dist\/(?:driver|members)\//, "intake: queues, mailbox"],
  [/\/(?:node|server|client|d-engine)\/dist\//, "client: limits, encode"],
  [/\/bench\/dist\//, "callers"],
  [/^node:(?:internal\/)?inspector/, "profiler"],
];

/** V8's pseudo-functions. */
const ownNames: Readonly<Record<string, Phase>> = {
  "(garbage collector)": "garbage collector",
  "(idle)": "idle",
};

/**
 * Splits a profile's time by phase. A function counts toward the phase of its file, or toward its
 * caller's phase if the file is shared, like codecs and Node's own modules.
 */
export function attribute({
  nodes,
  samples = [],
  timeDeltas = [],
}: Profile): ReadonlyMap<Phase, number> {
  const phases = new Map<number, Phase>();
  const byId = new Map(nodes.map((node) => [node.id, node]));
  const visit = (node: ProfileNode, caller: Phase): void => {
    const phase = phaseOf(node, caller);
    phases.set(node.id, phase);
    for (const child of node.children ?? []) visit(byId.get(child)!, phase);
  };
  const called = new Set(nodes.flatMap(({ children = [] }) => children));
  for (const node of nodes) if (!called.has(node.id)) visit(node, "event loop, native code");
  const micros = new Map<Phase, number>();
  for (const [at, id] of samples.entries()) {
    const phase = phases.get(id) ?? "event loop, native code";
    micros.set(phase, (micros.get(phase) ?? 0) + (timeDeltas[at] ?? 0));
  }
  return micros;
}

function phaseOf({ callFrame: { functionName, url } }: ProfileNode, caller: Phase): Phase {
  return ownNames[functionName] ?? phaseByFile.find(([place]) => place.test(url))?.[1] ?? caller;
}

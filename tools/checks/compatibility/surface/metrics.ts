import type { SurfaceList } from "./frozen-list.ts";

/** Labels whose values vary by node, machine or version. */
const free: ReadonlySet<string> = new Set(["node", "cluster", "version", "peer"]);

/** Parses `/metrics` output into metric types, label names and label values. */
export function readMetrics(texts: readonly string[]): SurfaceList {
  const found: Record<string, string | Set<string>> = {};
  const add = (name: string, value: string): void => {
    const set = found[name];
    if (set instanceof Set) set.add(value);
    else found[name] = new Set([value]);
  };
  for (const line of texts.flatMap((text) => text.split("\n"))) {
    const [, name, kind] = /^# TYPE (\S+) (\S+)$/.exec(line) ?? [];
    if (name !== undefined && kind !== undefined) found[name] = kind;
    // Skip process metrics, whose labels depend on the Node.js version and on runtime events.
    const [, sample, labels = ""] = /^(d_engine_\w+)\{(.*)\} \S+$/.exec(line) ?? [];
    if (sample === undefined) continue;
    for (const [, label = "", value = ""] of labels.matchAll(/(\w+)="([^"]*)"/g)) {
      add(`${sample}, labels`, label);
      if (!free.has(label)) add(`${sample}, ${label}`, value);
    }
  }
  return Object.fromEntries(
    Object.entries(found).map(([name, is]) => [name, is instanceof Set ? [...is].sort() : is]),
  );
}

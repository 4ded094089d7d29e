import type { SurfaceList } from "./frozen-list.js";

/** Labels whose values are of this node, this machine or this version. */
const free: ReadonlySet<string> = new Set(["node", "cluster", "version", "peer"]);

/** The metrics in texts of `/metrics`, with their kinds, their labels, and the values that those may have. */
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
    // Labels of the process's own metrics depend on the version of Node.js, and on what has happened.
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

import type { EntryOf, FeatureEntry } from "./feature-events.ts";
import { append } from "./store-history.ts";

/** The journal of a round, with the entries of handlers by job or operation. */
export class JournalIndex {
  readonly started = new Map<string, EntryOf<"started">[]>();
  readonly reached = new Map<string, EntryOf<"reached">[]>();
  readonly got = new Map<string, EntryOf<"got">[]>();
  readonly idsByName = new Map<string, string>();
  /** When a handler last did something. */
  activeMs = 0;
  readonly #byKind = new Map<string, FeatureEntry[]>();

  all<Kind extends FeatureEntry["kind"]>(kind: Kind): EntryOf<Kind>[] {
    return (this.#byKind.get(kind) ?? []) as EntryOf<Kind>[];
  }

  apply(entry: FeatureEntry): void {
    append(this.#byKind, entry.kind, entry);
    if ("token" in entry) this.activeMs = entry.atMs;
    if (entry.kind === "reached") append(this.reached, entry.key, entry);
    else if (entry.kind === "got") append(this.got, entry.key, entry);
    else if (entry.kind === "started") {
      append(this.started, entry.id, entry);
      this.idsByName.set(entry.name, entry.id);
    }
  }
}

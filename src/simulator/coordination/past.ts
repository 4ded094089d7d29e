import type { TwinEvent, TwinRecord } from "../twin/twin-record.ts";

/** Reconstructs the reference model's state at any revision from its events. */
export class Past {
  readonly #byKey = new Map<string, TwinEvent[]>();

  constructor(events: readonly TwinEvent[]) {
    for (const event of events) {
      const own = this.#byKey.get(event.key);
      if (own === undefined) this.#byKey.set(event.key, [event]);
      else own.push(event);
    }
  }

  /** Returns the records with this prefix as of `revision`. */
  at(revision: number, prefix: string): ReadonlyMap<string, TwinRecord> {
    const found = new Map<string, TwinRecord>();
    for (const [key, events] of this.#byKey) {
      if (!key.startsWith(prefix)) continue;
      let record: TwinRecord | undefined;
      for (const event of events) if (event.revision <= revision) record = event.record;
      if (record !== undefined) found.set(key, record);
    }
    return found;
  }
}

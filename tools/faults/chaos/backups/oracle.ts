import { createHash } from "node:crypto";
import type { EngineClient, KeyRecord, Watch } from "d-engine";
import { until } from "../../../harness/index.ts";

/** A key's value, version and revisions in one comparable text. */
export interface Digest {
  readonly text: string;
  readonly hasLease: boolean;
}

export interface State {
  readonly revision: number;
  readonly keys: ReadonlyMap<string, Digest>;
}

interface Change {
  readonly revision: number;
  readonly key: string;
  readonly digest: Digest | undefined;
}

/** Knows the original store at every revision, from a watch that outlives the store's processes. */
export class Oracle {
  readonly #watch: Watch;
  readonly #changes: Change[] = [];
  #revision = 0;
  #failure: unknown;

  /** Watches until `client` is closed. */
  constructor(client: EngineClient) {
    this.#watch = client.watch({ prefix: "" }, { fromRevision: 1 });
    this.#record().catch((error: unknown) => {
      this.#failure = error;
    });
  }

  /** All changes up to this revision are known. */
  get revision(): number {
    return this.#revision;
  }

  async reach(revision: number): Promise<void> {
    await until(`the watch to reach revision ${revision}`, () => {
      if (this.#failure !== undefined) throw this.#failure;
      return this.#revision >= revision;
    });
  }

  keysAt(revision: number): State["keys"] {
    const keys = new Map<string, Digest>();
    for (const change of this.#changes) {
      if (change.revision > revision) break;
      if (change.digest === undefined) keys.delete(change.key);
      else keys.set(change.key, change.digest);
    }
    return keys;
  }

  async #record(): Promise<void> {
    for await (const batch of this.#watch) {
      for (const event of batch.events) {
        const [key, digest] =
          event.kind === "put" ? [event.record.key, digestOf(event.record)] : [event.key];
        this.#changes.push({ revision: event.revision, key: textOf(key), digest });
      }
      this.#revision = batch.revision;
    }
  }
}

/** Reads all keys of a store at one revision. */
export async function readState(client: EngineClient): Promise<State> {
  const keys = new Map<string, Digest>();
  let revision: number | undefined;
  for await (const page of client.pages({ prefix: "" }, { limit: 500 })) {
    revision ??= page.revision;
    for (const record of page.entries) keys.set(textOf(record.key), digestOf(record));
  }
  return { revision: revision ?? 0, keys };
}

function digestOf({ value, version, createRevision, modRevision, lease }: KeyRecord): Digest {
  const hash = createHash("sha256").update(value).digest("hex").slice(0, 16);
  const revisions = `created at ${createRevision}, modified at ${modRevision}`;
  const text = `${value.length} bytes (${hash}), version ${version}, ${revisions}`;
  return { text, hasLease: lease !== 0 };
}

/** Keys may be binary, and Latin-1 keeps every byte. */
function textOf(key: Uint8Array): string {
  return Buffer.from(key).toString("latin1");
}

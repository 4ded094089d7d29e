import { textOf } from "../../base/text.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import type { QueueKeys } from "./queue-keys.ts";

/** The entries ahead of a given entry, at one revision. */
export interface QueueView {
  readonly revision: number;
  /** Whether the entry itself still exists. */
  readonly exists: boolean;
  /** Keys of the entries ahead, nearest last. */
  readonly ahead: readonly string[];
}

const pageKeys = 1_000;

export interface PredecessorQuery {
  readonly client: CoordinationClient;
  readonly keys: QueueKeys;
  readonly place: string;
  /** Create revision of the entry's key. */
  readonly token: number;
  readonly signal: AbortSignal;
}

/**
 * Finds an entry's predecessor with a linearizable read of two keys, regardless of queue length.
 */
export async function readPredecessor(query: PredecessorQuery): Promise<QueueView> {
  const { client, keys, place, token, signal } = query;
  const { entries, revision } = await client.range(
    { prefix: keys.queue },
    {
      orderBy: "createRevision",
      order: "descending",
      maxCreateRevision: token,
      limit: 2,
      keysOnly: true,
      consistency: "linearizable",
      signal,
    },
  );
  const [own, ...ahead] = entries.map(({ key }) => textOf(key));
  return { revision, exists: own === place, ahead };
}

/** Reads the whole queue linearizably. */
export async function readQueue(
  client: CoordinationClient,
  keys: QueueKeys,
  place: string,
  signal: AbortSignal,
): Promise<QueueView> {
  const options = { keysOnly: true, limit: pageKeys, consistency: "linearizable", signal } as const;
  const found: { readonly key: string; readonly createRevision: number }[] = [];
  let revision = 0;
  for await (const page of client.pages({ prefix: keys.queue }, options)) {
    revision = page.revision;
    for (const { key, createRevision } of page.entries) {
      found.push({ key: textOf(key), createRevision });
    }
  }
  const own = found.find(({ key }) => key === place);
  const ahead = found
    .filter(({ createRevision }) => own !== undefined && createRevision < own.createRevision)
    .sort((one, other) => one.createRevision - other.createRevision)
    .map(({ key }) => key);
  return { revision, exists: own !== undefined, ahead };
}

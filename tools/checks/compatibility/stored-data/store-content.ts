import { isUtf8 } from "node:buffer";
import { createHash } from "node:crypto";
import type {
  EngineClient,
  EngineError,
  KeyRecord,
  WatchEvent,
} from "../../../../src/client/index.ts";
import type { EmbeddedEngine } from "../../../../src/index.ts";

/** Everything that a node exposes about its store, as readable JSON. */
export interface StoreContent {
  readonly revision: number;
  /** Every key, formatted by `recordText`. */
  readonly keys: readonly string[];
  /** Keys at the oldest readable revision and at a few later ones. */
  readonly past: Readonly<Record<string, readonly string[]>>;
  /** Every change that can still be watched, with the previous value. */
  readonly events: readonly string[];
  readonly leases: readonly LeaseContent[];
  /** The lease count, including the implicit leases of keys with a TTL. */
  readonly leasesInAll: number;
  readonly users: UsersContent;
  /** Member ids and roles. Addresses are omitted because they vary by machine. */
  readonly members: readonly string[];
  /** Log index of the last membership change; 0 for the initial members. */
  readonly membersVersion: number;
}

export interface LeaseContent {
  readonly id: number;
  readonly ttlMs: number;
  readonly remainingMs: number;
  readonly keys: readonly string[];
}

export interface UsersContent {
  readonly enabled: boolean;
  readonly revision: number;
  readonly users: readonly object[];
  readonly roles: readonly object[];
}

const everyKey = { prefix: "" } as const;
const pastRevisionsMax = 4;
/** Without a timeout, a watch that misses an expected event would hang. */
const eventsWithinMs = 10_000;
const bytesShownMax = 100;

/** Reads the whole store through the public API. No writes may run concurrently. */
export async function readContent(engine: EmbeddedEngine): Promise<StoreContent> {
  const client = engine.client();
  const { entries, revision } = await client.range(everyKey, { consistency: "linearizable" });
  const oldest = await oldestRevision(client);
  const newest = Math.max(...entries.map((entry) => entry.modRevision));
  const step = Math.max(1, Math.ceil((revision - oldest) / pastRevisionsMax));
  const past: Record<string, readonly string[]> = {};
  for (let at = oldest; at < revision; at += step) {
    past[at] = (await client.range(everyKey, { revision: at })).entries.map(recordText);
  }
  const { enabled, revision: changes, users, roles } = await engine.auth.describe();
  const { members, version } = await engine.admin.members();
  return {
    revision,
    keys: entries.map(recordText),
    past,
    events: await eventsBetween(client, oldest, newest),
    leases: await readLeases(client),
    leasesInAll: (await engine.admin.status()).leases,
    users: {
      enabled,
      revision: changes,
      users,
      roles: roles.map(({ name, permissions }) => ({
        name,
        permissions: permissions.map(
          ({ key, end, right }) => `${right} ${bytesText(key)} ${end ? bytesText(end) : "alone"}`,
        ),
      })),
    },
    members: members.map(({ id, status }) => `${id} ${status}`),
    membersVersion: version,
  };
}

/** Reads the keys from the node's local state, without involving the leader. */
export async function readOwnKeys(engine: EmbeddedEngine): Promise<readonly string[]> {
  const { entries } = await engine.client().range(everyKey, { consistency: "eventual" });
  return entries.map(recordText);
}

/** Returns the oldest revision that can be watched or read. */
async function oldestRevision(client: EngineClient): Promise<number> {
  try {
    const watch = client.watch(everyKey, { fromRevision: 1 });
    await watch.ready();
    await watch.return?.();
    return 1;
  } catch (error) {
    const { code, oldestRevision: oldest } = error as EngineError;
    if (code === "COMPACTED" && oldest !== undefined) return oldest;
    throw error;
  }
}

/** The store's last change must be a put of a surviving key, or `to` could not be determined. */
async function eventsBetween(client: EngineClient, from: number, to: number): Promise<string[]> {
  const found: string[] = [];
  if (to < from) return found;
  const signal = AbortSignal.timeout(eventsWithinMs);
  for await (const batch of client.watch(everyKey, {
    fromRevision: from,
    previous: true,
    signal,
  })) {
    found.push(...batch.events.map(eventText));
    if (batch.revision >= to) break;
  }
  return found;
}

async function readLeases(client: EngineClient): Promise<LeaseContent[]> {
  const found: LeaseContent[] = [];
  for (const id of await client.leases()) {
    const status = await client.leaseTimeToLive(id, { keys: true });
    if (status === undefined) throw new Error(`lease ${id} is listed but does not exist`);
    found.push({ ...status, keys: status.keys.map(bytesText) });
  }
  return found;
}

function eventText(event: WatchEvent): string {
  const before = event.previous === undefined ? "" : `, was ${recordText(event.previous)}`;
  const change =
    event.kind === "put" ? `put ${recordText(event.record)}` : `delete ${bytesText(event.key)}`;
  return `${event.revision}: ${change}${before}`;
}

export function recordText(record: KeyRecord): string {
  const { key, value, createRevision, modRevision, version, lease } = record;
  const bound = lease === 0 ? "" : `, lease ${lease}`;
  return (
    `${bytesText(key)} = ${bytesText(value)} ` +
    `(created ${createRevision}, written ${modRevision}, version ${version}${bound})`
  );
}

/** Formats UTF-8 as text, other bytes as hex, and long values as length and hash. */
function bytesText(bytes: Uint8Array): string {
  if (bytes.length > bytesShownMax) {
    const hash = createHash("sha256").update(bytes).digest("hex");
    return `${bytes.length} bytes of SHA-256 ${hash}`;
  }
  return isUtf8(bytes) ? Buffer.from(bytes).toString() : `0x${Buffer.from(bytes).toString("hex")}`;
}

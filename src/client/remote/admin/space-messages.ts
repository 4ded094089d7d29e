/* Converts the results of `space`, `compact` and `listKeys` to and from their messages. */
import { EngineError } from "../../../base/errors.ts";
import { nodeId } from "../../../base/ids.ts";
import { admin, create, type MessageInitShape, toBinary } from "../../../wire/proto/index.ts";
import type { ListRequest, SpaceRequest } from "../../api/admin/space-requests.ts";
import type {
  Compacted,
  KeyDescription,
  KeyFolder,
  KeyListing,
  SpaceContents,
  SpaceReport,
  StoreUsage,
} from "../../api/admin/space-types.ts";

type Converted<Fields, From, To> = {
  [Name in keyof Fields]: Fields[Name] extends From ? To : Fields[Name];
};

/** Converts every number in a flat object to a bigint. */
function wide<Fields extends object>(fields: Fields): Converted<Fields, number, bigint> {
  const entries = Object.entries(fields).map(([name, value]) => [
    name,
    typeof value === "number" ? BigInt(value) : value,
  ]);
  return Object.fromEntries(entries);
}

/** Converts every bigint in a flat message to a number, and drops protobuf's own fields. */
function narrow<Fields extends object>(
  message: Fields,
): Omit<Converted<Fields, bigint, number>, "$typeName" | "$unknown"> {
  const entries = Object.entries(message)
    .filter(([name]) => !name.startsWith("$"))
    .map(([name, value]) => [name, typeof value === "bigint" ? Number(value) : value]);
  return Object.fromEntries(entries);
}

/** @internal */
export function wireUsage({
  diskFreeBytes,
  ...usage
}: StoreUsage): MessageInitShape<typeof admin.StoreUsageSchema> {
  return { ...wide(usage), ...(diskFreeBytes !== undefined && wide({ diskFreeBytes })) };
}

export function usageOf(usage: admin.StoreUsage): StoreUsage {
  const { usedBytes, quotaBytes, limitedBy, level, alarm, diskFreeBytes } = usage;
  return {
    ...narrow({ usedBytes, quotaBytes }),
    limitedBy: limitedBy === "disk" || limitedBy === "memory" ? limitedBy : "quota",
    level: level === "full" || level === "scarce" ? level : "ample",
    ...((alarm === "NOSPACE" || alarm === "CORRUPT") && { alarm }),
    ...(diskFreeBytes !== undefined && narrow({ diskFreeBytes })),
  };
}

export function encodeSpaceRequest(request: SpaceRequest): Uint8Array {
  return toBinary(admin.SpaceRequestSchema, create(admin.SpaceRequestSchema, request));
}

/** @internal */
export function encodeSpace(report: SpaceReport): Uint8Array {
  const { nodeId, usage, keys, liveBytes, historyBytes, directory, contents } = report;
  const response = create(admin.SpaceResponseSchema, {
    ...{ nodeId, usage: wireUsage(usage), ...wide({ keys, liveBytes, historyBytes }) },
    ...(directory && { directory: wide(directory) }),
    ...(contents && {
      contents: {
        ...wide({ keys: contents.keys, bytes: contents.bytes }),
        prefixes: contents.prefixes.map(wide),
        queues: contents.queues.map(wide),
      },
    }),
  });
  return toBinary(admin.SpaceResponseSchema, response);
}

export function spaceOf(response: admin.SpaceResponse): SpaceReport {
  const { usage, keys, liveBytes, historyBytes, directory, contents } = response;
  if (usage === undefined) throw new EngineError("INVALID_RESPONSE", "response has no usage");
  return {
    nodeId: nodeId(response.nodeId),
    usage: usageOf(usage),
    ...narrow({ keys, liveBytes, historyBytes }),
    ...(directory && { directory: narrow(directory) }),
    ...(contents && { contents: contentsOf(contents) }),
  };
}

function contentsOf(contents: admin.SpaceContents): SpaceContents {
  const { keys, bytes } = narrow(contents);
  const prefixes = contents.prefixes.map((one) => ({
    ...narrow(one),
    prefix: new Uint8Array(one.prefix),
  }));
  const rest = prefixes.reduce(
    (left, one) => ({ keys: left.keys - one.keys, bytes: left.bytes - one.bytes }),
    { keys, bytes },
  );
  const queues = contents.queues.map((queue) => {
    return { ...narrow(queue), kind: queue.kind === "bullmq" ? "bullmq" : "jobs" } as const;
  });
  return { keys, bytes, prefixes, rest, queues };
}

export function encodeCompactHistory(revision: number): Uint8Array {
  const schema = admin.CompactHistoryRequestSchema;
  return toBinary(schema, create(schema, wide({ revision })));
}

/** @internal */
export function encodeCompacted({ nodeId, ...rest }: Compacted): Uint8Array {
  const schema = admin.ReleaseSpaceResponseSchema;
  return toBinary(schema, create(schema, { nodeId, ...wide(rest) }));
}

export function compactedOf(response: admin.ReleaseSpaceResponse): Compacted {
  const { logKeptFor: given, ...fields } = narrow(response);
  const logKeptFor = (["member", "backup", "setting"] as const).find((one) => one === given);
  return { ...fields, nodeId: nodeId(fields.nodeId), ...(logKeptFor && { logKeptFor }) };
}

export function encodeListRequest({ consistency, ...request }: ListRequest): Uint8Array {
  const eventual = consistency && { eventual: consistency === "eventual" };
  const schema = admin.ListKeysRequestSchema;
  return toBinary(schema, create(schema, { ...request, ...eventual }));
}

/** @internal */
export function encodeListing({ entries, ...listing }: KeyListing): Uint8Array {
  const listed = entries.map((entry) => {
    if (entry.kind === "folder") return wide(entry);
    const { expiresInMs, ...fields } = entry;
    return { ...wide(fields), ...(expiresInMs !== undefined && wide({ expiresInMs })) };
  });
  const schema = admin.ListKeysResponseSchema;
  return toBinary(schema, create(schema, { ...wide(listing), entries: listed }));
}

export function listingOf(response: admin.ListKeysResponse): KeyListing {
  return { ...narrow(response), entries: response.entries.map(entryOf) };
}

function entryOf({ expiresInMs, ...entry }: admin.ListedKey): KeyFolder | KeyDescription {
  const { keys, ...fields } = narrow(entry);
  const key = new Uint8Array(entry.key);
  if (keys > 0) return { kind: "folder", key, keys };
  const expiry = expiresInMs !== undefined && narrow({ expiresInMs });
  return { kind: "key", ...fields, key, valueStart: new Uint8Array(entry.valueStart), ...expiry };
}

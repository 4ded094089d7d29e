import { EngineError } from "../../base/errors.ts";
import type { TxnOperation } from "../../wire/codec/kv-command.ts";
import type { ChangeAnswer } from "../api-types.ts";
import type { Fields } from "../http/read-json.ts";
import type { CallContext, StoreContext } from "./call.ts";
import { bytesOf, flagOf, integerOf } from "./fields.ts";

const ids = { min: 1, max: Number.MAX_SAFE_INTEGER };
const memberIds = { min: 1, max: 2 ** 32 - 1 };

/**
 * Writes a key if it is unchanged since the page loaded it (`modRevision`, 0 for a new key). With
 * `keepLease`, the key keeps its lease or expiry.
 */
export async function putKey(fields: Fields, context: StoreContext): Promise<ChangeAnswer> {
  const value = bytesOf(fields, "value");
  const lease = integerOf(fields, "lease", { ...ids, min: 0, usual: 0 });
  const keepLease = flagOf(fields, "keepLease");
  const key = bytesOf(fields, "key");
  await changeKey(fields, context, { kind: "put", key, value, lease, ttlMs: 0, keepLease });
  return { changed: true };
}

/** Deletes a key if it is unchanged since the page loaded it. */
export async function deleteKey(fields: Fields, context: StoreContext): Promise<ChangeAnswer> {
  const key = bytesOf(fields, "key");
  await changeKey(fields, context, { kind: "deleteRange", key, rangeEnd: undefined });
  return { changed: true };
}

export async function revokeLease(fields: Fields, { store }: StoreContext): Promise<ChangeAnswer> {
  const id = integerOf(fields, "id", ids);
  const { succeeded } = await store.write({ kind: "leaseRevoke", id });
  return { changed: succeeded };
}

export async function transferLeadership(
  fields: Fields,
  context: CallContext,
): Promise<ChangeAnswer> {
  const id = integerOf(fields, "id", memberIds);
  await context.withAdmin((admin) => admin.transferLeadership(id));
  return { changed: true };
}

/** Removes a member if the membership is unchanged since the page loaded it (`version`). */
export async function removeMember(fields: Fields, context: CallContext): Promise<ChangeAnswer> {
  const version = integerOf(fields, "version", { ...ids, min: 0 });
  const id = integerOf(fields, "id", memberIds);
  await context.withAdmin((admin) => admin.removeMember(id, { version }));
  return { changed: true };
}

async function changeKey(
  fields: Fields,
  { store }: StoreContext,
  operation: TxnOperation & { readonly key: Uint8Array },
): Promise<void> {
  const number = integerOf(fields, "modRevision", { ...ids, min: 0 });
  const unchanged = { target: "modRevision", result: "equal", number, value: noBytes } as const;
  const { succeeded } = await store.write({
    kind: "txn",
    compares: [{ key: operation.key, rangeEnd: undefined, ...unchanged }],
    success: [operation],
    failure: [],
  });
  if (succeeded) return;
  const message = "the key has changed since you loaded it; reload it and try again";
  throw new EngineError("VERSION_CONFLICT", message);
}

const noBytes = new Uint8Array(0);

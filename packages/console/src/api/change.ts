import { connectLazily } from "@d-engine/client";
import { encodeKvWrite, type KvCommand, Slab, type TxnOperation } from "@d-engine/codec";
import { EngineError } from "@d-engine/core";
import { EmbeddedAdmin, mayBeForwarded } from "@d-engine/server";
import type { ChangeAnswer } from "../api-types.js";
import type { Fields } from "../http/read-json.js";
import { type CallContext, timeoutOf } from "./call.js";
import { bytesOf, integerOf } from "./fields.js";

const ids = { min: 1, max: Number.MAX_SAFE_INTEGER };
const memberIds = { min: 1, max: 2 ** 32 - 1 };

/**
 * Writes a key if it is unchanged since the page loaded it (`modRevision`, 0 for a new key). The
 * key keeps its lease.
 */
export async function putKey(fields: Fields, context: CallContext): Promise<ChangeAnswer> {
  const value = bytesOf(fields, "value");
  const lease = integerOf(fields, "lease", { ...ids, min: 0, usual: 0 });
  const key = bytesOf(fields, "key");
  await changeKey(fields, context, { kind: "put", key, value, lease, ttlMs: 0 });
  return { changed: true };
}

/** Deletes a key if it is unchanged since the page loaded it. */
export async function deleteKey(fields: Fields, context: CallContext): Promise<ChangeAnswer> {
  const key = bytesOf(fields, "key");
  await changeKey(fields, context, { kind: "deleteRange", key, rangeEnd: undefined });
  return { changed: true };
}

export async function revokeLease(fields: Fields, context: CallContext): Promise<ChangeAnswer> {
  const id = integerOf(fields, "id", ids);
  const { succeeded } = await write({ kind: "leaseRevoke", id }, context);
  return { changed: succeeded };
}

export async function transferLeadership(
  fields: Fields,
  context: CallContext,
): Promise<ChangeAnswer> {
  await using admin = adminFor(context);
  await admin.transferLeadership(integerOf(fields, "id", memberIds));
  return { changed: true };
}

/** Removes a member if the membership is unchanged since the page loaded it (`version`). */
export async function removeMember(fields: Fields, context: CallContext): Promise<ChangeAnswer> {
  const version = integerOf(fields, "version", { ...ids, min: 0 });
  await using admin = adminFor(context);
  await admin.removeMember(integerOf(fields, "id", memberIds), { version });
  return { changed: true };
}

async function changeKey(
  fields: Fields,
  context: CallContext,
  operation: TxnOperation & { readonly key: Uint8Array },
): Promise<void> {
  const number = integerOf(fields, "modRevision", { ...ids, min: 0 });
  const unchanged = { target: "modRevision", result: "equal", number, value: noBytes } as const;
  const { succeeded } = await write(
    {
      kind: "txn",
      compares: [{ key: operation.key, rangeEnd: undefined, ...unchanged }],
      success: [operation],
      failure: [],
    },
    context,
  );
  if (succeeded) return;
  const message = "the key has changed since you loaded it; reload it and try again";
  throw new EngineError("VERSION_CONFLICT", message);
}

/** Writes locally or forwards to the leader, in both cases with the caller's identity. */
async function write(
  command: KvCommand,
  context: CallContext,
): Promise<{ readonly succeeded: boolean }> {
  const { started, caller, token } = context;
  const { node, security } = started;
  const bytes = encodeKvWrite(new Slab(), command);
  const options = { timeoutMs: timeoutOf(context) };
  try {
    return await node.write(bytes, { ...options, caller });
  } catch (error) {
    const { configuration, nodeId } = node.status();
    const others = configuration.members.filter(({ id }) => id !== nodeId);
    if (!mayBeForwarded(error) || others.length === 0) throw error;
    // Console writes are rare, so each one gets its own connection.
    const addresses = others.map(({ address }) => address);
    await using remote = connectLazily(addresses, { token, tls: security.clientTls });
    return await remote.carry(bytes, options);
  }
}

function adminFor(context: CallContext): EmbeddedAdmin {
  const { node, security } = context.started;
  return new EmbeddedAdmin(node, node.driver, security, timeoutOf(context), context);
}

const noBytes = new Uint8Array(0);

import type { AuthCommand, WriteCommand } from "@d-engine/codec";
import { assertNever, type LogIndex } from "@d-engine/core";
import type { Access } from "./auth/access.js";
import { changedAuth } from "./auth/apply-auth.js";
import { denialOf } from "./auth/authorize.js";
import { applyBegin, raisesRevision } from "./handlers/begin.js";
import { applyCompact } from "./handlers/compact.js";
import { applyCompareAndSwap } from "./handlers/compare-and-swap.js";
import { applyDelete } from "./handlers/delete.js";
import { deleteRangeInParts } from "./handlers/delete-range.js";
import { applyPut } from "./handlers/put.js";
import { txnInParts } from "./handlers/txn.js";
import type { KvStore } from "./kv-store.js";
import { expireInParts } from "./leases/expire.js";
import { applyLeaseGrant } from "./leases/lease-grant.js";
import { applyLeaseKeepAlive } from "./leases/lease-keep-alive.js";
import { leaseRevokeInParts } from "./leases/lease-revoke.js";
import { refused } from "./leases/lease-store.js";
import { applyTime } from "./leases/time.js";
import { type InParts, runToCompletion } from "./parts.js";
import type { WriteOutcome, WriteRefusal } from "./write-outcome.js";

/**
 * Executes a committed command. Its timestamp advances the state machine's clock first. A retry
 * within a session returns the original outcome without executing again
 * (rule: exactly-once-sessions).
 */
export function execute(store: KvStore, command: WriteCommand, index: LogIndex): WriteOutcome {
  if (mayBeLarge(command)) return runToCompletion(executeInParts(store, command));
  const admitted = admit(store, command);
  if (isOutcome(admitted)) return admitted;
  return recorded(store, command, executeOnce(store, command, index, admitted?.name ?? ""));
}

/** The commands that may change many keys. */
export type LargeCommand = Extract<
  WriteCommand,
  { readonly kind: "txn" | "deleteRange" | "leaseRevoke" | "expire" }
>;

export function mayBeLarge(command: WriteCommand): command is LargeCommand {
  const { kind } = command;
  return kind === "txn" || kind === "deleteRange" || kind === "leaseRevoke" || kind === "expire";
}

/** Like `execute`, but in steps. Nothing else may read or change the store between steps. */
export function* executeInParts(store: KvStore, command: LargeCommand): InParts<WriteOutcome> {
  const admitted = admit(store, command);
  if (isOutcome(admitted)) return admitted;
  return recorded(store, command, yield* partsOf(store, command));
}

function partsOf(store: KvStore, command: LargeCommand): InParts<WriteOutcome> {
  switch (command.kind) {
    case "txn":
      return txnInParts(store, command);
    case "deleteRange":
      return deleteRangeInParts(store, command);
    case "leaseRevoke":
      return leaseRevokeInParts(store, command);
    case "expire":
      return expireInParts(store, command);
    default:
      return assertNever(command);
  }
}

/** Returns the outcome if the command must not run, or else the writer's permissions, if any. */
function admit(store: KvStore, command: WriteCommand): WriteOutcome | Access | undefined {
  const { stampMs, mark } = command;
  if (stampMs !== undefined) store.leases.advance(stampMs);
  const access = accessFor(store, command);
  // Authenticate before the session check, so that the client can log in again and retry. Authorize
  // after it, so that a retry of an applied write is never reported as having had no effect.
  if (access !== undefined && "code" in access) return refused(store, access);
  if (mark !== undefined) {
    const admission = store.sessions.admit(mark, access?.name);
    if (admission.kind === "repeat") return admission.outcome;
    if (admission.kind === "refuse") return refused(store, admission.refusal);
  }
  const denial = access === undefined ? undefined : denialOf(store, command, access);
  return denial === undefined ? access : recorded(store, command, refused(store, denial));
}

function isOutcome(admitted: WriteOutcome | Access | undefined): admitted is WriteOutcome {
  return admitted !== undefined && "succeeded" in admitted;
}

/** Records the outcome in the command's session, for retries, and returns it. */
function recorded(store: KvStore, { mark }: WriteCommand, outcome: WriteOutcome): WriteOutcome {
  if (mark !== undefined) store.sessions.record(mark, outcome);
  return outcome;
}

/**
 * Returns the writer's permissions in the current state, or `undefined` if unrestricted. They were
 * checked when the command was proposed, but may have been revoked since. etcd rejects and retries
 * every command admitted at an older auth revision, whereas this recheck rejects only commands that
 * are no longer allowed.
 */
function accessFor(store: KvStore, command: WriteCommand): Access | WriteRefusal | undefined {
  const { auth } = store;
  if (!auth.enabled || isMaintenance(command)) return undefined;
  return auth.accessFor(command.identity);
}

/** Whether a command is leader-only maintenance, which has no user. */
function isMaintenance(command: WriteCommand): boolean {
  return command.kind === "expire" || command.kind === "time" || raisesRevision(command);
}

/** Applies an auth change. It changes no key, so the revision does not advance. */
function applyAuth(store: KvStore, command: AuthCommand): WriteOutcome {
  const changed = changedAuth(store.auth, command);
  if ("code" in changed) return refused(store, changed);
  store.auth = changed;
  return { succeeded: true, revision: store.revision, existed: false };
}

function executeOnce(
  store: KvStore,
  command: Exclude<WriteCommand, LargeCommand>,
  index: LogIndex,
  owner: string,
): WriteOutcome {
  switch (command.kind) {
    case "put":
      return applyPut(store, command);
    case "delete":
      return applyDelete(store, command);
    case "compareAndSwap":
      return applyCompareAndSwap(store, command);
    case "leaseGrant":
      return applyLeaseGrant(store, command, index, owner);
    case "leaseKeepAlive":
      return applyLeaseKeepAlive(store, command);
    case "compact":
      return applyCompact(store, command);
    case "time":
      return applyTime(store);
    case "auth":
      return applyAuth(store, command);
    case "begin":
      return applyBegin(store, command);
    default:
      return assertNever(command);
  }
}

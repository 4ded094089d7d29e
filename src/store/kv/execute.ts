import type { LogIndex } from "../../base/ids.ts";
import type { SessionMark } from "../../wire/codec/kv-command.ts";
import type { WriteCommand } from "../../wire/codec/write-command.ts";
import type { Access } from "./auth/access.ts";
import { denialOf, rulesOf } from "./commands.ts";
import { applyPlainPut } from "./handlers/put.ts";
import type { KvStore } from "./kv-store.ts";
import { refused } from "./leases/lease-store.ts";
import { type InParts, runToCompletion } from "./parts.ts";
import type { PlainPut } from "./plain-put.ts";
import type { WriteOutcome, WriteRefusal } from "./write-outcome.ts";

/**
 * Executes a committed command. Its timestamp advances the state machine's clock first. A retry
 * within a session returns the original outcome without executing again
 * (rule: exactly-once-sessions).
 */
export function execute(store: KvStore, command: WriteCommand, index: LogIndex): WriteOutcome {
  const admitted = admit(store, command);
  if (isOutcome(admitted)) return admitted;
  const result = rulesOf(command).execute(store, command, index, admitted?.name ?? "");
  return recorded(store, command, "succeeded" in result ? result : runToCompletion(result));
}

/** Like `execute`, but in steps. Nothing else may read or change the store between steps. */
export function* executeInParts(
  store: KvStore,
  command: WriteCommand,
  index: LogIndex,
): InParts<WriteOutcome> {
  const admitted = admit(store, command);
  if (isOutcome(admitted)) return admitted;
  const result = rulesOf(command).execute(store, command, index, admitted?.name ?? "");
  return recorded(store, command, "succeeded" in result ? result : yield* result);
}

/** Like `execute`, for the put that `readMarkedPut` has just read, with authentication off. */
export function executeMarkedPut(
  store: KvStore,
  bytes: Uint8Array,
  put: PlainPut,
  mark: SessionMark,
): WriteOutcome {
  const settled = sessionOutcome(store, mark, undefined);
  if (settled !== undefined) return settled;
  const outcome = applyPlainPut(store, bytes, put);
  store.sessions.record(mark, outcome);
  return outcome;
}

/** Returns the outcome if the command must not run, or else the writer's permissions, if any. */
function admit(store: KvStore, command: WriteCommand): WriteOutcome | Access | undefined {
  const { stampMs, mark } = command;
  if (stampMs !== undefined) store.leases.advance(stampMs);
  const access = accessFor(store, command);
  // Authenticate before the session check, so that the client can log in again and retry. Authorize
  // after it, so that a retry of an applied write is never reported as having had no effect.
  if (access !== undefined && "code" in access) return refused(store, access);
  const settled = mark === undefined ? undefined : sessionOutcome(store, mark, access?.name);
  if (settled !== undefined) return settled;
  const denial = access === undefined ? undefined : denialOf(store, command, access);
  return denial === undefined ? access : recorded(store, command, refused(store, denial));
}

/** Returns the outcome of a command that its session has executed before, or refuses. */
function sessionOutcome(
  store: KvStore,
  mark: SessionMark,
  owner: string | undefined,
): WriteOutcome | undefined {
  const admission = store.sessions.admit(mark, owner);
  if (admission.kind === "repeat") return admission.outcome;
  return admission.kind === "refuse" ? refused(store, admission.refusal) : undefined;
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
  if (!auth.enabled || rulesOf(command).proposer(command) === "leader") return undefined;
  return auth.accessFor(command.identity);
}

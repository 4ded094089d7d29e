import { EngineError } from "../../../base/errors.ts";
import type { Access } from "../../../store/kv/auth/access.ts";
import { type AuthState, NOBODY } from "../../../store/kv/auth/auth-state.ts";
import type { WriteRefusal } from "../../../store/kv/write-outcome.ts";
import type { Identity } from "../../../wire/codec/kv-command.ts";

/**
 * The sender of a request. A request without a caller comes from the embedding program, which has
 * full access. The identity is resolved again for every access check, so revocations take effect
 * immediately.
 */
export interface Caller {
  /**
   * Call only while authentication is enabled.
   *
   * @throws EngineError `UNAUTHENTICATED`, or `CLUSTER_UNAVAILABLE` if this node has not caught up
   */
  identityIn(auth: AuthState): Identity;
  /** Returns a token for forwarding the call, if its own credentials would not do there. */
  tokenForMembers?(): string | undefined;
  /** Returns this caller for one stream, whose login does not expire once it has been accepted. */
  forStream?(): Caller;
}

/** Returns the caller to use for the whole of a long call. See `Caller.forStream`. */
export function streamCaller(caller: Caller): Caller {
  return caller.forStream?.() ?? caller;
}

/** A caller that sent no credentials. */
export const ANONYMOUS: Caller = Object.freeze({
  identityIn: () => {
    throw errorOf(NOBODY);
  },
});

export const LOCAL_IDENTITY: Identity = Object.freeze({ user: "", epoch: 0, local: true });

/** The embedding program, or another local process with access to the same files. */
export const PROGRAM: Caller = Object.freeze({ identityIn: () => LOCAL_IDENTITY });

export function identityOf(auth: AuthState, caller: Caller | undefined): Identity {
  return caller === undefined ? LOCAL_IDENTITY : caller.identityIn(auth);
}

/**
 * Returns the caller's permissions, or `undefined` for full access (authentication is disabled, or
 * the caller is the embedding program).
 *
 * @throws EngineError the same errors as `Caller.identityIn`
 */
export function accessOf(auth: AuthState, caller: Caller | undefined): Access | undefined {
  if (!auth.enabled || caller === undefined) return undefined;
  const access = auth.accessFor(caller.identityIn(auth));
  if ("code" in access) throw errorOf(access);
  return access;
}

export function throwDenial(denial: WriteRefusal | undefined): void {
  if (denial !== undefined) throw errorOf(denial);
}

function errorOf({ code, message }: WriteRefusal): EngineError {
  return new EngineError(code, message);
}

import type { AuthRight, Identity } from "../../../wire/codec/kv-command.ts";
import type { KeyRange } from "../prefix-range.ts";
import type { WriteRefusal } from "../write-outcome.ts";
import { type Access, LOCAL_ACCESS, UserAccess } from "./access.ts";

/** The built-in role that may do everything. It always exists and has no permission list. */
export const ROOT_ROLE = "root";

export interface AuthUser {
  readonly name: string;
  /** The auth revision at which the password was last set. Earlier logins are invalid. */
  readonly epoch: number;
  /** The password hash; empty if the user only has tokens. */
  readonly password: Uint8Array;
  /** Sorted in byte order. */
  readonly roles: readonly string[];
  /** Sorted by ID. */
  readonly tokens: readonly AuthToken[];
}

export interface AuthToken {
  readonly id: string;
  readonly hash: Uint8Array;
}

export interface AuthRole {
  readonly name: string;
  /** Sorted by key range. */
  readonly permissions: readonly AuthPermission[];
}

/** A permission on a key range. */
export interface AuthPermission extends KeyRange {
  readonly right: AuthRight;
}

export interface AuthContents {
  /** Counts the changes to users and roles. */
  readonly revision: number;
  readonly enabled: boolean;
  /** The key that signs login tokens; empty until authentication is first enabled. */
  readonly tokenKey: Uint8Array;
  readonly users: ReadonlyMap<string, AuthUser>;
  readonly roles: ReadonlyMap<string, AuthRole>;
}

/**
 * An immutable set of users and roles; each change creates a new one. A user's effective
 * permissions are computed on first use and cached.
 */
export class AuthState implements AuthContents {
  readonly revision: number;
  readonly enabled: boolean;
  readonly tokenKey: Uint8Array;
  readonly users: ReadonlyMap<string, AuthUser>;
  readonly roles: ReadonlyMap<string, AuthRole>;
  readonly #access = new Map<string, Access>();

  constructor(contents: Partial<AuthContents> = {}) {
    this.revision = contents.revision ?? 0;
    this.enabled = contents.enabled ?? false;
    this.tokenKey = contents.tokenKey ?? new Uint8Array(0);
    this.users = contents.users ?? new Map();
    this.roles = contents.roles ?? new Map();
  }

  /** Returns the effective permissions of an existing user. */
  accessOf(user: AuthUser): Access {
    let access = this.#access.get(user.name);
    if (access === undefined) {
      const permissions = user.roles.flatMap((name) => this.roles.get(name)?.permissions ?? []);
      access = new UserAccess(user.name, user.roles.includes(ROOT_ROLE), permissions);
      this.#access.set(user.name, access);
    }
    return access;
  }

  /** Returns an identity's permissions, or why it is unauthenticated. Requires auth enabled. */
  accessFor(identity: Identity | undefined): Access | WriteRefusal {
    if (identity === undefined) return NOBODY;
    if (identity.local) return LOCAL_ACCESS;
    const user = this.users.get(identity.user);
    if (user?.epoch === identity.epoch) return this.accessOf(user);
    return {
      code: "UNAUTHENTICATED",
      message:
        `user "${identity.user}" was removed or changed its password after it was ` +
        "authenticated: authenticate again",
    };
  }
}

/** The error for a request without a user. */
export const NOBODY: WriteRefusal = Object.freeze({
  code: "UNAUTHENTICATED",
  message:
    "this cluster requires a user, and the request has none: connect with a user and password, " +
    "or with a token",
});

import { isEngineError } from "../../../base/errors.ts";
import { authChangeKinds, authRights } from "../../../wire/codec/auth-change.ts";
import type { AuthChangeKind, AuthRight } from "../../../wire/codec/kv-command.ts";
import type { auth, kvCommand, MessageInitShape } from "../../../wire/proto/index.ts";
import { isOneOf, isOptions, isSecret, isText } from "../arguments/checks.ts";
import { declareCall } from "../arguments/declare-call.ts";
import { hasOptions, rejectOptions } from "../arguments/no-options.ts";
import { CALL_CHECKS, type CallOptions } from "../client-types.ts";
import { isKeys, type KeySelection, spanOf } from "../key-selection.ts";
import { keysOfTarget, type PermissionTarget } from "./permission-target.ts";

const options = isOptions<CallOptions>(CALL_CHECKS);
const newUser = isOptions<CallOptions & { readonly password?: string }>({
  ...CALL_CHECKS,
  password: isSecret,
});
const [name, user, role, id] = [isText, isText, isText, isText];
const keys = isKeys;

/** Argument checks for the `AuthAdmin` methods. */
const AUTH_CALLS = {
  describe: declareCall("describe", { options }),
  enable: declareCall("enable", { options }),
  disable: declareCall("disable", { options }),
  addUser: declareCall("addUser", { name, options: newUser }),
  deleteUser: declareCall("deleteUser", { name, options }),
  setPassword: declareCall("setPassword", { name, password: isSecret, options }),
  grantRole: declareCall("grantRole", { user, role, options }),
  revokeRole: declareCall("revokeRole", { user, role, options }),
  addRole: declareCall("addRole", { name, options }),
  deleteRole: declareCall("deleteRole", { name, options }),
  grantPermission: declareCall("grantPermission", {
    role,
    right: isOneOf(...authRights),
    keys,
    options,
  }),
  revokePermission: declareCall("revokePermission", { role, keys, options }),
  createToken: declareCall("createToken", { user, id, options }),
  deleteToken: declareCall("deleteToken", { user, id, options }),
} as const;

/** A user account. Passwords and token secrets are never returned. */
export interface AuthUser {
  readonly name: string;
  /** Whether the user can sign in with a password. */
  readonly hasPassword: boolean;
  readonly roles: readonly string[];
  /** The names of the user's tokens. */
  readonly tokens: readonly string[];
}

/** A role and its permissions. */
export interface AuthRole {
  readonly name: string;
  readonly permissions: readonly AuthPermission[];
}

/**
 * Read, write or read-write access to one key or to the range from `key` up to `end`. An empty
 * `end` means no upper bound.
 */
export interface AuthPermission {
  readonly key: Uint8Array;
  readonly end: Uint8Array | undefined;
  readonly right: AuthRight;
}

/** The users and roles of a cluster. */
export interface AuthDescription {
  /** Whether requests must be authenticated. */
  readonly enabled: boolean;
  /** The auth revision, which increases with every change. */
  readonly revision: number;
  /** The users. Callers without the `root` role see only themselves. */
  readonly users: readonly AuthUser[];
  readonly roles: readonly AuthRole[];
}

/**
 * Manages users, roles and permissions. The `root` role has full access. Authentication is off
 * until you call `enable`.
 *
 * Methods reject with `INVALID_REQUEST` if they conflict with the existing users and roles, and
 * with `PERMISSION_DENIED` if the caller lacks the `root` role.
 *
 * @example
 * await using auth = connectAuth(["127.0.0.1:9081"]);
 * await auth.addUser("root", { password });
 * await auth.grantRole("root", "root");
 * await auth.enable();
 */
export interface AuthAdmin extends AsyncDisposable {
  /** Returns all users and roles. */
  describe(options?: CallOptions): Promise<AuthDescription>;
  /** Enables authentication for all subsequent requests. A user with the `root` role must exist. */
  enable(options?: CallOptions): Promise<void>;
  /** Disables authentication. Users, roles and tokens are kept. */
  disable(options?: CallOptions): Promise<void>;
  /** Adds a user. Without a password, the user can only sign in with tokens. */
  addUser(name: string, options?: CallOptions & { readonly password?: string }): Promise<void>;
  /** Deletes a user and its tokens. */
  deleteUser(name: string, options?: CallOptions): Promise<void>;
  /**
   * Changes a user's password and invalidates existing logins. Users may change their own password.
   */
  setPassword(name: string, password: string, options?: CallOptions): Promise<void>;
  /** Grants a role to a user, including any permissions added to the role later. */
  grantRole(user: string, role: string, options?: CallOptions): Promise<void>;
  /** Revokes a role from a user. Takes effect on the next request. */
  revokeRole(user: string, role: string, options?: CallOptions): Promise<void>;
  /** Adds a role without any permissions. */
  addRole(name: string, options?: CallOptions): Promise<void>;
  /** Deletes a role and revokes it from all users. */
  deleteRole(name: string, options?: CallOptions): Promise<void>;
  /**
   * Grants a permission to a role, replacing any permission for exactly the same keys. Producers and
   * workers of a queue need `readwrite`. If a call fails, it is safe to repeat.
   *
   * @example
   * await using auth = connectAuth(["127.0.0.1:9081"]);
   * await auth.grantPermission("mailer", "readwrite", { queue: "mails" });
   * await auth.grantPermission("mailer", "read", { prefix: "templates/" });
   */
  grantPermission(
    role: string,
    right: AuthRight,
    keys: PermissionTarget,
    options?: CallOptions,
  ): Promise<void>;
  /** Revokes the role's permission for exactly these keys, or for this queue or recipe. */
  revokePermission(role: string, keys: PermissionTarget, options?: CallOptions): Promise<void>;
  /** Creates an API token, which is valid until deleted. The secret is returned only once. */
  createToken(user: string, id: string, options?: CallOptions): Promise<string>;
  /** Deletes an API token. Takes effect on the next request. */
  deleteToken(user: string, id: string, options?: CallOptions): Promise<void>;
  /** Releases connections. Idempotent. */
  close(): Promise<void>;
}

/** A request to `AuthService.Change`. @internal */
export type AuthRequest = MessageInitShape<typeof auth.ChangeRequestSchema>;

/** The transport for auth requests. @internal */
export interface AuthPort {
  change(request: AuthRequest, options?: CallOptions): Promise<{ readonly token: string }>;
  describe(options?: CallOptions): Promise<auth.DescribeResponse>;
  close(): Promise<void>;
}

interface ChangeParts {
  readonly user?: string;
  readonly role?: string;
  readonly token?: string;
  readonly right?: AuthRight;
  readonly keys?: KeySelection;
  readonly password?: string;
}

/** Implements `AuthAdmin` on top of any `AuthPort`. @internal */
export class PortAuthAdmin implements AuthAdmin {
  readonly #port: AuthPort;

  constructor(port: AuthPort) {
    this.#port = port;
  }

  async describe(options?: CallOptions): Promise<AuthDescription> {
    AUTH_CALLS.describe({ options });
    const { enabled, revision, users, roles } = await this.#port.describe(options);
    return {
      enabled,
      revision: Number(revision),
      users: users.map(({ name, hasPassword, roles: names, tokens }) => {
        return { name, hasPassword, roles: names, tokens };
      }),
      roles: roles.map(({ name, permissions }) => ({
        name,
        permissions: permissions.map(({ key, rangeEnd, right }) => {
          return { key, end: rangeEnd, right: authRights[right] ?? "read" };
        }),
      })),
    };
  }

  async enable(options?: CallOptions): Promise<void> {
    AUTH_CALLS.enable({ options });
    await this.#change("enable", {}, options);
  }

  async disable(options?: CallOptions): Promise<void> {
    AUTH_CALLS.disable({ options });
    await this.#change("disable", {}, options);
  }

  async addUser(user: string, given?: CallOptions & { readonly password?: string }): Promise<void> {
    AUTH_CALLS.addUser({ name: user, options: given });
    const { password = "", ...options } = given ?? {};
    await this.#change("addUser", { user, password }, options);
  }

  async deleteUser(user: string, options?: CallOptions): Promise<void> {
    AUTH_CALLS.deleteUser({ name: user, options });
    await this.#change("deleteUser", { user }, options);
  }

  async setPassword(user: string, password: string, options?: CallOptions): Promise<void> {
    AUTH_CALLS.setPassword({ name: user, password, options });
    await this.#change("setPassword", { user, password }, options);
  }

  async grantRole(user: string, role: string, options?: CallOptions): Promise<void> {
    AUTH_CALLS.grantRole({ user, role, options });
    await this.#change("grantRole", { user, role }, options);
  }

  async revokeRole(user: string, role: string, options?: CallOptions): Promise<void> {
    AUTH_CALLS.revokeRole({ user, role, options });
    await this.#change("revokeRole", { user, role }, options);
  }

  async addRole(role: string, options?: CallOptions): Promise<void> {
    AUTH_CALLS.addRole({ name: role, options });
    await this.#change("addRole", { role }, options);
  }

  async deleteRole(role: string, options?: CallOptions): Promise<void> {
    AUTH_CALLS.deleteRole({ name: role, options });
    await this.#change("deleteRole", { role }, options);
  }

  async grantPermission(
    role: string,
    right: AuthRight,
    keys: PermissionTarget,
    options?: CallOptions,
  ): Promise<void> {
    AUTH_CALLS.grantPermission({ role, right, keys, options });
    for (const part of keysOfTarget(keys)) {
      await this.#change("grantPermission", { role, right, keys: part }, options);
    }
  }

  async revokePermission(
    role: string,
    keys: PermissionTarget,
    options?: CallOptions,
  ): Promise<void> {
    AUTH_CALLS.revokePermission({ role, keys, options });
    const parts = keysOfTarget(keys);
    let missing = 0;
    for (const part of parts) {
      await this.#change("revokePermission", { role, keys: part }, options).catch((error) => {
        // The role may hold only one part of a queue, for example after an interrupted call.
        if (!isEngineError(error, "INVALID_REQUEST") || ++missing === parts.length) throw error;
      });
    }
  }

  async createToken(user: string, token: string, options?: CallOptions): Promise<string> {
    AUTH_CALLS.createToken({ user, id: token, options });
    return await this.#change("addToken", { user, token }, options);
  }

  async deleteToken(user: string, token: string, options?: CallOptions): Promise<void> {
    AUTH_CALLS.deleteToken({ user, id: token, options });
    await this.#change("deleteToken", { user, token }, options);
  }

  close(...extra: []): Promise<void> {
    if (hasOptions(extra)) return rejectOptions("close", extra);
    return this.#port.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #change(
    change: AuthChangeKind,
    { user = "", role = "", token = "", right = "read", keys, password = "" }: ChangeParts,
    options?: CallOptions,
  ): Promise<string> {
    const span = keys === undefined ? undefined : spanOf(keys);
    const answer = await this.#port.change(
      {
        change: {
          kind: authChangeKinds.indexOf(change) as kvCommand.AuthChange_Kind,
          user: utf8.encode(user),
          role: utf8.encode(role),
          token: utf8.encode(token),
          right: authRights.indexOf(right) as kvCommand.AuthRight,
          ...(span === undefined ? {} : { key: span.key }),
          ...(span?.rangeEnd === undefined ? {} : { rangeEnd: span.rangeEnd }),
        },
        password,
      },
      options,
    );
    return answer.token;
  }
}

const utf8 = new TextEncoder();

import { type AuthChangeKind, type AuthRight, authChangeKinds, authRights } from "@d-engine/codec";
import type { auth, MessageInitShape } from "@d-engine/proto";
import type { CallOptions } from "../client-types.js";
import { type KeySelection, spanOf } from "../key-selection.js";
import { AUTH_CALLS } from "./auth-calls.js";

/** A user, without passwords and tokens. */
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
 * The right to read, write or both, for one key or for all keys from `key` up to `end`. An empty
 * `end` means up to the last key.
 */
export interface AuthPermission {
  readonly key: Uint8Array;
  readonly end: Uint8Array | undefined;
  readonly right: AuthRight;
}

/** The users and roles of a cluster. */
export interface AuthDescription {
  /** Whether requests need a user. */
  readonly enabled: boolean;
  /** How many changes there have been. */
  readonly revision: number;
  /** The users. Without the role `root` you only see yourself. */
  readonly users: readonly AuthUser[];
  readonly roles: readonly AuthRole[];
}

/**
 * Manages users, their roles, and the permissions of roles. The role `root` may do everything.
 * Until `enable` is called, nobody needs a user. Calls reject with `INVALID_REQUEST` if they
 * contradict what exists, and with `PERMISSION_DENIED` without the role `root`.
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
  /**
   * Turns authentication on: from now on every request needs a user. There must be a user with the
   * role `root`.
   */
  enable(options?: CallOptions): Promise<void>;
  /** Turns authentication off. Users, roles and tokens are kept. */
  disable(options?: CallOptions): Promise<void>;
  /** Adds a user. Without a password, the user can only sign in with tokens. */
  addUser(name: string, options?: CallOptions & { readonly password?: string }): Promise<void>;
  /** Deletes a user and its tokens. */
  deleteUser(name: string, options?: CallOptions): Promise<void>;
  /** Changes a password, which ends all logins with the old one. Users may change their own. */
  setPassword(name: string, password: string, options?: CallOptions): Promise<void>;
  /** Gives a user a role, including permissions that the role gets later. */
  grantRole(user: string, role: string, options?: CallOptions): Promise<void>;
  /** Takes a role from a user, effective from the next request on. */
  revokeRole(user: string, role: string, options?: CallOptions): Promise<void>;
  /** Adds a role without any permissions. */
  addRole(name: string, options?: CallOptions): Promise<void>;
  /** Deletes a role, and takes it from its users. */
  deleteRole(name: string, options?: CallOptions): Promise<void>;
  /** Gives a role a permission. It replaces an earlier permission for exactly the same keys. */
  grantPermission(
    role: string,
    right: AuthRight,
    keys: KeySelection,
    options?: CallOptions,
  ): Promise<void>;
  /** Removes the permission that was granted for exactly these keys. */
  revokePermission(role: string, keys: KeySelection, options?: CallOptions): Promise<void>;
  /** Creates a token for a program. It is valid until you delete it, and shown only this once. */
  createToken(user: string, id: string, options?: CallOptions): Promise<string>;
  /** Deletes a token, effective from the next request on. */
  deleteToken(user: string, id: string, options?: CallOptions): Promise<void>;
  /** Releases connections. Idempotent. */
  close(): Promise<void>;
}

/**
 * What `AuthService.Change` is asked.
 * @internal
 */
export type AuthRequest = MessageInitShape<typeof auth.ChangeRequestSchema>;

/**
 * How requests reach the cluster.
 * @internal
 */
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

/**
 * Over any port.
 * @internal
 */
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
    keys: KeySelection,
    options?: CallOptions,
  ): Promise<void> {
    AUTH_CALLS.grantPermission({ role, right, keys, options });
    await this.#change("grantPermission", { role, right, keys }, options);
  }

  async revokePermission(role: string, keys: KeySelection, options?: CallOptions): Promise<void> {
    AUTH_CALLS.revokePermission({ role, keys, options });
    await this.#change("revokePermission", { role, keys }, options);
  }

  async createToken(user: string, token: string, options?: CallOptions): Promise<string> {
    AUTH_CALLS.createToken({ user, id: token, options });
    return await this.#change("addToken", { user, token }, options);
  }

  async deleteToken(user: string, token: string, options?: CallOptions): Promise<void> {
    AUTH_CALLS.deleteToken({ user, id: token, options });
    await this.#change("deleteToken", { user, token }, options);
  }

  close(): Promise<void> {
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
          kind: authChangeKinds.indexOf(change),
          user: utf8.encode(user),
          role: utf8.encode(role),
          token: utf8.encode(token),
          right: authRights.indexOf(right),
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

import type { AuthCommand } from "../../../wire/codec/kv-command.ts";
import type { DeadlineOptions } from "../driver/request-options.ts";
import type { AuthOptions } from "../kv-node/node-auth.ts";

/** A change to users or roles, without its secret. */
export type UsersChange = Omit<AuthCommand, "secret">;

/** A node's user accounts. The server implements password hashing and token signing. */
export interface UserAccounts {
  /**
   * Exchanges a password for a token that lasts while it is used. The token is empty while
   * authentication is disabled.
   *
   * @throws EngineError `UNAUTHENTICATED`, `RATE_LIMITED`, `INVALID_REQUEST`
   */
  logIn(
    given: { readonly user: string; readonly password: string },
    options: DeadlineOptions,
  ): Promise<string>;
  /**
   * Applies a change. Only the leader can do this. `password` is used by changes that set a
   * password; an empty string means no password.
   *
   * @throws EngineError the same errors as `NodeAuth.change`
   */
  change(change: UsersChange, password: string, options: AuthOptions): Promise<void>;
}

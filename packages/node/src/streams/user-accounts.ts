import type { AuthCommand } from "@d-engine/codec";
import type { DeadlineOptions } from "../driver/request-options.js";
import type { AuthOptions } from "../kv-node/node-auth.js";

/** A change of users and roles without what is secret. */
export type UsersChange = Omit<AuthCommand, "secret">;

/** Users of a node, for whoever serves them: how passwords are hashed and tokens signed stays with the server. */
export interface UserAccounts {
  /**
   * Gives a token for a password; an empty one while nobody is asked for.
   *
   * @throws EngineError `UNAUTHENTICATED`, `RATE_LIMITED`, `INVALID_REQUEST`
   */
  logIn(
    given: { readonly user: string; readonly password: string },
    options: DeadlineOptions,
  ): Promise<string>;
  /**
   * Makes a change, on the leader. `password` counts for kinds that set one; a user with an empty one has none.
   *
   * @throws EngineError as `NodeAuth.change`
   */
  change(change: UsersChange, password: string, options: AuthOptions): Promise<void>;
}

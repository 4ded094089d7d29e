import type { LocalNode, UserAccounts } from "@d-engine/node";
import { makeChange } from "./change-users.js";
import { type Authentication, logIn } from "./log-in.js";

/** Exposes a node's login and user management to external services, such as the etcd API. */
export function userAccounts(node: LocalNode, authentication: Authentication): UserAccounts {
  return {
    logIn: async (given, options) => (await logIn(node, authentication, given, options)).token,
    change: async (change, password, options) => {
      await makeChange(node, authentication.attempts, { change, password }, options);
    },
  };
}

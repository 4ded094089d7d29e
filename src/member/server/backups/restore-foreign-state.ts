import { createHash, randomBytes } from "node:crypto";
import { resolve } from "node:path";
import { EngineError } from "../../../base/errors.ts";
import { AuthState } from "../../../store/kv/auth/auth-state.ts";
import { fillWithForeignState, type ImportDirectoryOptions } from "./import-directory.ts";
import { identityOf, type RestoredDirectory, restoredStart } from "./restore-directory.ts";

/**
 * Like `importDirectory`, for a state that is a backup. Its store has issued later revisions, so
 * the revision is raised (rule: restore-as-new-cluster). Leases restart with their full TTL instead
 * of being dropped, because in etcd's format every key that expires has one.
 *
 * @throws EngineError with the same codes as `restoreDirectory`
 */
export async function restoreForeignState(
  options: ImportDirectoryOptions,
): Promise<RestoredDirectory & { readonly revision: number }> {
  const { state, checksum } = options;
  const dataDir = resolve(options.dataDir);
  const { identity, revision, system } = restoredStart(
    identityOf(options, checksum),
    state.revision,
  );
  const isAlone = identity.bootstrap.members.length === 1;
  const auth = state.auth.enabled ? withTokenKey(state.auth, isAlone) : state.auth;
  await fillWithForeignState(dataDir, identity, { ...state, revision, auth }, system);
  return { identity, checksum, dataDir, revision };
}

/**
 * Adds the key that signs logins. Members that are restored separately must arrive at the same
 * one, so they derive it from the only secrets that they share: the salted hashes in the backup.
 */
function withTokenKey(auth: AuthState, isAlone: boolean): AuthState {
  if (isAlone) return new AuthState({ ...auth, tokenKey: randomBytes(32) });
  const secrets = Buffer.concat(
    [...auth.users.values()].flatMap(({ password, tokens }) => [
      password,
      ...tokens.map(({ hash }) => hash),
    ]),
  );
  if (secrets.length === 0) {
    throw new EngineError(
      "INVALID_REQUEST",
      "authentication is on, but no user has a password from which the members could derive a " +
        "shared key: restore one member without --initial-cluster, and let the others join it",
    );
  }
  const tokenKey = createHash("sha256").update("d-engine token key").update(secrets).digest();
  return new AuthState({ ...auth, tokenKey });
}

/** These limits are checked when a change is applied, so they must be identical on all nodes. */
export const AUTH_BOUNDS = Object.freeze({
  usersMax: 1_024,
  rolesMax: 1_024,
  rolesOfUserMax: 64,
  permissionsOfRoleMax: 256,
  tokensOfUserMax: 32,
  nameCharsMax: 64,
  /** Maximum length of a user or role name given through the etcd API. */
  nameBytesMax: 128,
  secretBytesMax: 256,
});

/** User, role and token names are restricted, as they appear in tokens, files and command lines. */
export const AUTH_NAME = /^[A-Za-z0-9][A-Za-z0-9._@-]{0,63}$/;

/**
 * Whether a user or role name is valid in the etcd API. `name` holds UTF-8, one character per byte.
 */
export function isEtcdName(name: string): boolean {
  if (name.length === 0 || name.length > AUTH_BOUNDS.nameBytesMax) return false;
  for (const char of name) if (char < " " || char === "\u007f") return false;
  return true;
}

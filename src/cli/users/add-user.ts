import { existsSync } from "node:fs";
import { EngineError } from "../../base/errors.ts";
import type { AuthAdmin } from "../../client/api/admin/auth-admin.ts";
import type { PermissionTarget } from "../../client/api/admin/permission-target.ts";
import { writePrivateFile } from "../private-file.ts";

export interface NewUser {
  readonly name: string;
  readonly password: string | undefined;
  /** Read and write permissions, granted through a new role with the user's name. */
  readonly targets: readonly PermissionTarget[];
  readonly tokenFile: string | undefined;
}

/** Adds a user with its role and token. After a failure, it deletes what it has added. */
export async function addUser(auth: AuthAdmin, user: NewUser): Promise<void> {
  const { name, password, targets, tokenFile } = user;
  if (tokenFile !== undefined && existsSync(tokenFile)) {
    throw new EngineError("INVALID_REQUEST", `${tokenFile} already exists; choose a new file`);
  }
  await auth.addUser(name, password === undefined ? {} : { password });
  let hasAddedRole = false;
  try {
    if (targets.length > 0) {
      // This refuses an existing role, whose permissions the user would otherwise inherit.
      await auth.addRole(name);
      hasAddedRole = true;
      for (const target of targets) await auth.grantPermission(name, "readwrite", target);
      await auth.grantRole(name, name);
    }
    if (tokenFile === undefined) return;
    writePrivateFile(tokenFile, `${await auth.createToken(name, "first")}\n`);
  } catch (cause) {
    try {
      if (hasAddedRole) await auth.deleteRole(name);
      await auth.deleteUser(name);
    } catch {
      const message = `user ${name} is incomplete (${cause}); delete it and its role, and try again`;
      throw new EngineError("OUTCOME_UNKNOWN", message, { cause });
    }
    throw cause;
  }
}

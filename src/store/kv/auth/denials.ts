import { aboveEveryByte, type KeyRange, lowestByte } from "../prefix-range.ts";
import { shownKey } from "../shown-key.ts";
import type { WriteRefusal } from "../write-outcome.ts";
import type { Access } from "./access.ts";

/** Permission errors. Each names the user, the action and the fix, and reveals no other key. */

export function deniedKeys(access: Access, right: "read" | "write", range: KeyRange): WriteRefusal {
  return denied(
    `user "${access.name}" may not ${right} ${keysOf(range)}: grant this right to one of its roles ` +
      "(d-engine role grant-permission)",
  );
}

export function deniedLease(access: Access, id: number): WriteRefusal {
  return denied(
    `user "${access.name}" may not use lease ${id}, which has keys that it may not write, or is ` +
      "another user's session: use a lease of its own",
  );
}

/** Returns a permission error unless the user has the root role. */
export function deniedRoot(access: Access, what: string): WriteRefusal | undefined {
  if (access.root) return undefined;
  return denied(
    `user "${access.name}" may not ${what}: that takes the role root (d-engine user grant-role)`,
  );
}

function denied(message: string): WriteRefusal {
  return { code: "PERMISSION_DENIED", message };
}

function keysOf({ from, to }: KeyRange): string {
  if (to === from + lowestByte) return `key ${shownKey(from)}`;
  if (to === from + aboveEveryByte)
    return from === "" ? "all keys" : `keys that begin with ${shownKey(from)}`;
  if (to === aboveEveryByte) return `keys from ${shownKey(from)} on`;
  return `keys from ${shownKey(from)} up to ${shownKey(to)}`;
}

import type { WriteCommand } from "@d-engine/codec";
import { refuse } from "./check-sizes.js";

/**
 * Rejects commands that only the leader may propose. Otherwise a client could advance cluster time
 * or write as another user.
 */
export function checkClientCommand({ kind, stampMs, identity }: WriteCommand): void {
  if (identity !== undefined) {
    refuse("only the leader may set the user of a command; send a token with the request");
  }
  if (stampMs !== undefined) refuse("only the leader may set the timestamp of a command; omit it");
  if (kind === "auth") refuse("users and roles must be changed through the AuthService");
  if (kind !== "expire" && kind !== "time") return;
  refuse(`a command of kind ${kind} can only be proposed by the leader`);
}

import { CALL_STATUS, callStatusName } from "../../../wire/rpc/call-status.ts";
import type { CallEnd } from "../../../wire/rpc/call-types.ts";

/** Describes how a call ended, in one human-readable line. */
export function reasonOf({ code, details }: CallEnd): string {
  return code === CALL_STATUS.OK ? "the call ended" : `${callStatusName(code)}: ${details}`;
}

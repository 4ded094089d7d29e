import { CALL_STATUS, type CallEnd, callStatusName } from "@d-engine/rpc";

/** Describes how a call ended, in one human-readable line. */
export function reasonOf({ code, details }: CallEnd): string {
  return code === CALL_STATUS.OK ? "the call ended" : `${callStatusName(code)}: ${details}`;
}

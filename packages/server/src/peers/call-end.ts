import { CALL_STATUS, type CallEnd, callStatusName } from "@d-engine/rpc";

/** Why a call is over, in one line for people. */
export function reasonOf({ code, details }: CallEnd): string {
  return code === CALL_STATUS.OK ? "the call ended" : `${callStatusName(code)}: ${details}`;
}

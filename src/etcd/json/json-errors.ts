import { endOf } from "../../member/node/streams/call-end.ts";
import { CALL_STATUS } from "../../wire/rpc/call-status.ts";

/** An error in the format of etcd's gateway: the gRPC status code and message. */
export interface JsonError {
  readonly code: number;
  readonly message: string;
}

export function jsonError(error: unknown): JsonError {
  const { code, details } = endOf(error);
  return { code, message: details };
}

/** Maps a gRPC status to an HTTP status, as grpc-gateway does. */
export function httpStatusOf({ code }: JsonError): number {
  return statuses[code] ?? 500;
}

const statuses: Readonly<Record<number, number>> = {
  [CALL_STATUS.CANCELLED]: 499,
  [CALL_STATUS.INVALID_ARGUMENT]: 400,
  [CALL_STATUS.FAILED_PRECONDITION]: 400,
  [CALL_STATUS.OUT_OF_RANGE]: 400,
  [CALL_STATUS.UNAUTHENTICATED]: 401,
  [CALL_STATUS.PERMISSION_DENIED]: 403,
  [CALL_STATUS.NOT_FOUND]: 404,
  [CALL_STATUS.ALREADY_EXISTS]: 409,
  [CALL_STATUS.ABORTED]: 409,
  [CALL_STATUS.RESOURCE_EXHAUSTED]: 429,
  [CALL_STATUS.UNIMPLEMENTED]: 501,
  [CALL_STATUS.UNAVAILABLE]: 503,
  [CALL_STATUS.DEADLINE_EXCEEDED]: 504,
};

/** The gRPC status codes. @internal */
export const CALL_STATUS = {
  OK: 0,
  CANCELLED: 1,
  UNKNOWN: 2,
  INVALID_ARGUMENT: 3,
  DEADLINE_EXCEEDED: 4,
  NOT_FOUND: 5,
  ALREADY_EXISTS: 6,
  PERMISSION_DENIED: 7,
  RESOURCE_EXHAUSTED: 8,
  FAILED_PRECONDITION: 9,
  ABORTED: 10,
  OUT_OF_RANGE: 11,
  UNIMPLEMENTED: 12,
  INTERNAL: 13,
  UNAVAILABLE: 14,
  DATA_LOSS: 15,
  UNAUTHENTICATED: 16,
} as const;

/**
 * @internal
 */
export type CallStatus = keyof typeof CALL_STATUS;

const names: readonly string[] = Object.keys(CALL_STATUS);

/** Returns the name of a gRPC status code. @internal */
export function callStatusName(code: number): string {
  return names[code] ?? `status ${code}`;
}

import type { DescMethod } from "@d-engine/proto";

/**
 * The path of a method, as calls have it.
 * @internal
 */
export function pathOf(method: DescMethod): string {
  return `/${method.parent.typeName}/${method.name}`;
}

/** What every node answers, whoever asks, and changes nothing. */
export const HEALTH_PATH = "/grpc.health.v1.Health/Check";

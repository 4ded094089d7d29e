import type { DescMethod } from "../proto/index.ts";

/** Returns the `:path` of a gRPC method. @internal */
export function pathOf(method: DescMethod): string {
  return `/${method.parent.typeName}/${method.name}`;
}

/** The health check, which every node serves without authentication or side effects. */
export const HEALTH_PATH = "/grpc.health.v1.Health/Check";

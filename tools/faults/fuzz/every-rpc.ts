import type { DescMethod, DescService } from "@bufbuild/protobuf";
import * as proto from "../../../src/wire/proto/index.ts";

/** Every method of every service in the .proto files, both ours and upstream's. */
export const EVERY_RPC: readonly DescMethod[] = Object.values(proto)
  .flatMap((file) => (typeof file === "object" ? Object.values(file as object) : []))
  .filter(isService)
  .flatMap((service) => service.methods);

export function pathOf(method: DescMethod): string {
  return `/${method.parent.typeName}/${method.name}`;
}

function isService(value: unknown): value is DescService {
  return (value as DescService | undefined)?.kind === "service";
}

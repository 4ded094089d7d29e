import type { EngineErrorCode } from "../../../../src/base/errors.ts";
import type { SurfaceList } from "./frozen-list.ts";
import type { Product } from "./product.ts";

/** Lists what programs match errors on: code, outcome, wire numbers and gRPC status. */
export function readErrors(product: Product): SurfaceList {
  const { ENGINE_ERRORS, WIRE_ERRORS, sessionNumberOf } = product;
  const codes = Object.keys(ENGINE_ERRORS) as EngineErrorCode[];
  return Object.fromEntries(
    codes.flatMap((code) => {
      const { number, status } = WIRE_ERRORS[code];
      return [
        [code, ENGINE_ERRORS[code].outcome],
        [`${code}, status of gRPC`, status],
        [`${code}, number in ClientResponse`, String(number ?? "none")],
        [`${code}, number in a session`, String(sessionNumberOf(code))],
      ];
    }),
  );
}

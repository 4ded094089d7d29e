import { expect, it } from "vitest";
import { EngineError } from "../../base/errors.ts";
import { checkCall } from "./checks.ts";
import type { Exchange } from "./exchange.ts";
import { refusalOf } from "./refusal.ts";

it("a refusal includes the headers that HTTP requires for its status code", () => {
  const refused = (): unknown => {
    try {
      checkCall({ method: "GET", headers: {} } as Exchange);
      return undefined;
    } catch (error) {
      return error;
    }
  };
  expect(refusalOf(refused())).toMatchObject({ status: 405, headers: { allow: "POST" } });
  expect(refusalOf(new EngineError("UNAUTHENTICATED", "who?"))).toMatchObject({
    status: 401,
    headers: { "www-authenticate": "Bearer" },
  });
  expect(refusalOf(new EngineError("CLOSED", "gone"))?.headers).toEqual({});
});

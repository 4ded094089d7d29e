import { EngineError } from "@d-engine/core";
import { expect, it } from "vitest";
import { checkCall } from "./checks.js";
import type { Exchange } from "./exchange.js";
import { refusalOf } from "./refusal.js";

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

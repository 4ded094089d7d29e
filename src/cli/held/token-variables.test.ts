import { describe, expect, it } from "vitest";
import { accessToken, heldEnvironment } from "./token-variables.ts";

const held = { name: "nightly", token: 7 };

describe("heldEnvironment", () => {
  it("exports the fencing token, also under its 0.1.0 variable name", () => {
    expect(heldEnvironment({ PATH: "/bin" }, held)).toEqual({
      PATH: "/bin",
      D_ENGINE_NAME: "nightly",
      D_ENGINE_FENCING_TOKEN: "7",
      D_ENGINE_TOKEN: "7",
    });
  });

  it("does not overwrite an access token", () => {
    const within = heldEnvironment({ D_ENGINE_TOKEN: "secret" }, held);
    expect(within).toMatchObject({ D_ENGINE_TOKEN: "secret", D_ENGINE_FENCING_TOKEN: "7" });
    expect(accessToken(within)).toBe("secret");
  });

  it("replaces the fencing token of an enclosing lock", () => {
    const inner = heldEnvironment(heldEnvironment({}, held), { name: "b", token: 9 });
    expect(inner).toMatchObject({ D_ENGINE_TOKEN: "9", D_ENGINE_FENCING_TOKEN: "9" });
  });
});

it("does not use a lock's fencing token as an access token", () => {
  expect(accessToken(heldEnvironment({}, held))).toBeUndefined();
  expect(accessToken({ D_ENGINE_TOKEN: "" })).toBeUndefined();
});

import { describe, expect, it } from "vitest";
import { type DialPurpose, dialer } from "./dial.ts";

describe("dialer", () => {
  it.each<DialPurpose>([
    { kind: "consensus", silenceMs: 1_000 },
    { kind: "sendSnapshots" },
    { kind: "pullSnapshot" },
    { kind: "join" },
  ])("gets the current TLS context for each new $kind connection", (purpose) => {
    let secured = 0;
    const tlsFor = (): undefined => {
      secured += 1;
    };
    const dial = dialer({ tlsFor });
    for (const address of ["a:1", "b:1"]) dial(address, purpose).close();
    expect(secured).toBe(2);
  });
});

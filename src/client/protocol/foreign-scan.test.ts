import { expect, it } from "vitest";
import { decodeAnswer } from "./wire-messages.ts";

const scan = { kind: "scan", prefix: new Uint8Array(0), consistency: undefined } as const;
/** One entry, `a` = `b`, at revision 7. */
const entries = "0a060a01611201621007";

it("refuses a scan that d-engine for Rust 0.3 has wrapped in a ClientResponse", () => {
  const wrapped = Buffer.from(`220a${entries}`, "hex");
  expect(() => decodeAnswer(scan, wrapped)).toThrow("this client supports version 0.2");
});

it("reads a scan with a field that a later release of ours has added", () => {
  const extended = Buffer.from(`${entries}a00601`, "hex");
  expect(decodeAnswer(scan, extended)).toMatchObject({ entries: [{}], revision: 7 });
});

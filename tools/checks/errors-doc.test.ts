import { describe, expect, it } from "vitest";
import { ENGINE_ERRORS, type EngineErrorCode } from "../../src/base/errors.ts";
import { sessionNumberOf, WIRE_ERRORS } from "../../src/client/protocol/wire-errors.ts";
import { readText } from "./tidy/checkout.ts";

/** Raised by recipes in the client, so they never cross the wire. */
const neverSent = new Set<EngineErrorCode>(["LOCK_LOST", "WAIT_TIMEOUT"]);

const page = readText("docs/errors.md");
const [forUsers = "", forOtherClients = ""] = page.split("\n## Errors on the wire\n");
const meanings = rowsOf(forUsers);
const wireForms = rowsOf(forOtherClients);

/** Returns the table rows that begin with an error code: the code, and the remaining cells. */
function rowsOf(text: string): [code: string, cells: string[]][] {
  return text.split("\n").flatMap((line) => {
    const cells = line.split("|").map((cell) => cell.trim());
    const code = /^`([A-Z_]+)`$/.exec(cells[1] ?? "")?.[1];
    return code === undefined ? [] : [[code, cells.slice(2, -1)]];
  });
}

describe("docs/errors.md", () => {
  it("has exactly one meaning and one wire form per error code", () => {
    for (const rows of [meanings, wireForms]) {
      expect(rows.map(([code]) => code).sort()).toEqual(Object.keys(ENGINE_ERRORS).sort());
    }
  });

  it("lists the codes after which a write may still take effect", () => {
    const [, names = ""] = /the outcome is `unknown` for (.*?)\./s.exec(page) ?? [];
    const unknown = Object.entries(ENGINE_ERRORS).filter(
      ([, { outcome }]) => outcome === "unknown",
    );
    expect(names.match(/[A-Z_]+/g)?.sort()).toEqual(unknown.map(([code]) => code).sort());
  });

  it.each(Object.keys(ENGINE_ERRORS) as EngineErrorCode[])(
    "documents the retry advice, number and status of %s",
    (code) => {
      const [meaning, retry] = new Map(meanings).get(code)!;
      const number = neverSent.has(code) ? "–" : String(sessionNumberOf(code));
      expect(retry).toBe(ENGINE_ERRORS[code].retry);
      expect(new Map(wireForms).get(code)).toEqual([number, WIRE_ERRORS[code].status]);
      expect(meaning).toMatch(/^[A-Z].*\.$/);
    },
  );
});

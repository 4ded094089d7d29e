import { sessionNumberOf, WIRE_ERRORS } from "@d-engine/client/internal";
import { ENGINE_ERRORS, type EngineErrorCode } from "@d-engine/core";
import { describe, expect, it } from "vitest";
import { readText } from "./tidy/checkout.js";

interface Row {
  readonly meaning: string;
  readonly retry: string;
  readonly number: string;
  readonly status: string;
}

/** Raised by recipes in the client, so they never cross the wire. */
const neverSent = new Set<EngineErrorCode>(["LOCK_LOST", "WAIT_TIMEOUT"]);

const page = readText("docs/errors.md");
const rows = new Map(
  page.split("\n").flatMap((line) => {
    const cells = line.split("|").map((cell) => cell.trim());
    const code = /^`([A-Z_]+)`$/.exec(cells[1] ?? "")?.[1];
    if (code === undefined) return [];
    const [meaning, retry, number, status] = cells.slice(2);
    return [[code, { meaning, retry, number, status } as Row]];
  }),
);

describe("docs/errors.md", () => {
  it("has exactly one row per error code", () => {
    expect([...rows.keys()].sort()).toEqual(Object.keys(ENGINE_ERRORS).sort());
  });

  it("lists the codes after which a write may still take effect", () => {
    const [, names = ""] = /The outcome is unknown after (.*?);/s.exec(page) ?? [];
    const unknown = Object.entries(ENGINE_ERRORS).filter(
      ([, { outcome }]) => outcome === "unknown",
    );
    expect(names.match(/[A-Z_]+/g)?.sort()).toEqual(unknown.map(([code]) => code).sort());
  });

  it.each(Object.keys(ENGINE_ERRORS) as EngineErrorCode[])(
    "documents the retry advice, number and status of %s",
    (code) => {
      const { meaning, ...row } = rows.get(code)!;
      const number = neverSent.has(code) ? "–" : String(sessionNumberOf(code));
      const { status } = WIRE_ERRORS[code];
      expect(row).toEqual({ retry: ENGINE_ERRORS[code].retry, number, status });
      expect(meaning).toMatch(/^[A-Z].*\.$/);
    },
  );
});

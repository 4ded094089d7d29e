import { describe, expect, it } from "vitest";
import type { Term } from "../../../../base/ids.ts";
import { conflictingTerm, coversTerm, formatSummary, parseSummary } from "./log-summary.ts";

const summary = (text: string) => parseSummary(text)!;

describe("conflictingTerm", () => {
  it.each([
    ["a lagging log", "1.5/5@1 1.1.7", "3.20/22@3 1.1.7 3.9.8", undefined],
    ["a tail that will be overwritten", "1.5/9@2 1.1.7 2.6.5", "3.20/20@3 1.1.7 3.6.8", undefined],
    ["a tail of a later term that lost", "1.5/9@3 1.1.7 3.6.5", "2.8/8@4 1.1.7 2.6.8", undefined],
    ["logs without markers", "1.5/5@1", "3.20/20@3", undefined],
    ["two leaders of one term", "1.5/9@2 2.6.5", "2.20/20@2 2.6.6", 2],
    ["two terms committed at one index", "2.9/9@2", "3.9/9@3", 2],
    ["a later term that began before a committed entry", "2.9/9@2", "3.20/20@3 3.9.1", 2],
    ["a new leader that lacks a committed entry", "2.9/9@2", "1.5/7@3 3.6.1", 2],
  ])("judges %s", (_, a, b, term) => {
    expect(conflictingTerm(summary(a), summary(b))).toBe(term);
    expect(conflictingTerm(summary(b), summary(a))).toBe(term);
  });
});

describe("coversTerm", () => {
  it.each([
    ["from the election", "2.8/9@3 2.6.1", "2.9/9@2 2.6.1", true],
    ["from before the election", "2.9/9@2 2.6.1", "2.9/9@2 2.6.1", false],
    ["of a candidate, if this node has entries of its term", "2.9/9@3", "2.9/11@3 3.10.1", false],
    ["of a candidate that lacks a committed entry", "2.7/8@3", "2.9/9@2", false],
    ["with the term's marker", "2.9/11@3 3.10.1", "2.9/11@3 3.10.1", true],
  ])("judges a summary %s", (_, leader, own, covers) => {
    expect(coversTerm(summary(leader), 3 as Term, summary(own))).toBe(covers);
  });
});

describe("parseSummary", () => {
  it.each(["0.0/0@0", "3.20/22@4 1.1.7 3.9.4294967295"])("reads %s back", (text) => {
    expect(formatSummary(summary(text))).toBe(text);
  });

  it.each([undefined, "", "3.20", "3.20/22@4 1.1", "3.20/22@4  1.1.7", "-3.20/22@4"])(
    "ignores %j",
    (text) => expect(parseSummary(text)).toBeUndefined(),
  );
});

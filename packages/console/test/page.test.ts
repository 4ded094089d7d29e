import fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { MemberEntry } from "../src/api-types.js";
import { asHex, bestForm, fromBase64, keyLabel, previewOf, toBase64 } from "../web/bytes.js";
import { bytes, duration, roughly } from "../web/format.js";
import { summarizeMember } from "../web/member-summary.js";

const utf8 = (text: string): string => Buffer.from(text).toString("base64");

describe("the page's key and value formatting", () => {
  it("round-trips bytes through base64", () => {
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 64 }), (given) => {
        expect(fromBase64(toBase64(given))).toEqual(new Uint8Array(given));
      }),
    );
  });

  it.each([
    { name: "text", key: utf8("a/ä"), label: "a/ä" },
    { name: "line breaks", key: utf8("a\nb"), label: "a\\nb" },
    { name: "bytes", key: Buffer.of(0x61, 0, 0xff).toString("base64"), label: "a\\x00\\xff" },
  ])("renders a key as an unambiguous one-line label: $name", ({ key, label }) => {
    expect(keyLabel(key)).toBe(label);
  });

  it("drops a partial character at the end of a truncated preview", () => {
    const cut = Buffer.from("ab€").subarray(0, 4).toString("base64");
    expect(previewOf(cut, 5)).toBe("ab");
    // The value is complete but is not valid UTF-8, so it is shown as hex.
    expect(previewOf(cut, 4)).toBe("61 62 e2 82");
  });

  it.each([
    { text: '{"a":1}', form: "json" },
    { text: "{a", form: "text" },
    { text: "100", form: "text" },
    { text: "\u0000", form: "hex" },
  ])("picks the most readable format: $form", ({ text, form }) => {
    expect(bestForm(Buffer.from(text))).toBe(form);
  });

  it("shows 16 bytes per line in a hex dump", () => {
    const [first, second] = asHex(Buffer.from("0123456789abcdefg")).split("\n");
    expect(first).toBe("000000  30 31 32 33 34 35 36 37 38 39 61 62 63 64 65 66  0123456789abcdef");
    expect(second).toBe(`000010  67${" ".repeat(47)}g`);
  });
});

describe("the page's number formatting", () => {
  it("uses units and few digits", () => {
    expect([0, 999, 1_536, 130 * 2 ** 20].map(bytes)).toEqual([
      "0 B",
      "999 B",
      "1.5 KiB",
      "130 MiB",
    ]);
    expect([0.44, 12.3, 1_500, 59_000, 600_000].map(duration)).toEqual([
      "0.4 ms",
      "12 ms",
      "1.5 s",
      "59 s",
      "10 min",
    ]);
    expect([12.4, 9_999, 12_345].map(roughly)).toEqual(["12", "9,999", "12.3K"]);
  });
});

describe("summarizeMember", () => {
  const member: MemberEntry = {
    ...{
      id: 2,
      address: "10.0.0.2:9081",
      zone: null,
      status: "active",
      self: false,
      role: "follower",
    },
    ...{ problem: null, term: 1, commitIndex: 9, appliedIndex: 9, lagEntries: 0, silentMs: 5 },
    ...{ revision: 1, keys: 1, logBytes: 1 },
  };

  it.each([
    { name: "leads", given: {}, leader: 2, tone: "leads", lag: "accepts writes" },
    { name: "up to date", given: {}, leader: 1, tone: "fine", lag: "up to date" },
    {
      name: "behind",
      given: { lagEntries: 20_000 },
      leader: 1,
      tone: "behind",
      lag: "20,000 entries",
    },
    {
      name: "learner",
      given: { status: "readOnly" },
      leader: 1,
      tone: "fine",
      lag: "does not vote",
    },
    { name: "silent", given: { silentMs: 9_000 }, leader: 1, tone: "gone", lag: "for 9.0 s" },
    { name: "unheard", given: { problem: "x" }, leader: 1, tone: "gone", lag: "no answer" },
    { name: "alone", given: {}, leader: null, tone: "behind", lag: "has no leader" },
  ] as const)("summarizes a member's state: $name", ({ given, leader, tone, lag }) => {
    const standing = summarizeMember({ ...member, ...given }, leader);
    expect(standing.tone).toBe(tone);
    expect(standing.lag).toContain(lag);
  });
});

import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { MemberEntry } from "../../src/console/api-types.ts";
import {
  asHex,
  asJson,
  asText,
  bestForm,
  keyLabel,
  previewOf,
} from "../../src/console/web/bytes.ts";
import { escaped, unescaped } from "../../src/console/web/escapes.ts";
import { bytes, duration, roughly } from "../../src/console/web/format.ts";
import { summarizeMember } from "../../src/console/web/member-summary.ts";
import { timeAxis } from "../../src/console/web/time-axis.ts";

const utf8 = (text: string): string => Buffer.from(text).toString("base64");

describe("the page's key and value formatting", () => {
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

describe("the page's JSON view", () => {
  it("shows numbers, repeated names and their order as they are stored", () => {
    const stored = '{"id":12345678901234567890,"2":1.10,"1":[1e999,-0],"id":"a\\", [b"}';
    expect(asJson(Buffer.from(stored))?.split("\n")).toEqual([
      "{",
      '  "id": 12345678901234567890,',
      '  "2": 1.10,',
      '  "1": [',
      "    1e999,",
      "    -0",
      "  ],",
      '  "id": "a\\", [b"',
      "}",
    ]);
  });

  it("indents like JSON.stringify, and parses to the stored value", async () => {
    await fc.assert(
      fc.property(fc.array(fc.jsonValue()), (value) => {
        expect(asJson(Buffer.from(JSON.stringify(value)))).toBe(JSON.stringify(value, null, 2));
      }),
    );
    const hidden = ["\u202e\u{e0041}"];
    expect(JSON.parse(asJson(Buffer.from(JSON.stringify(hidden))) ?? "")).toEqual(hidden);
  });

  it("falls back to text for deep nesting, whose indentation would exhaust the tab's memory", () => {
    expect(bestForm(Buffer.from("[".repeat(65) + "]".repeat(65)))).toBe("text");
  });
});

describe("hidden characters on the page", () => {
  const views = {
    key: (text: string) => keyLabel(utf8(text)),
    preview: (text: string) => previewOf(utf8(text), Buffer.byteLength(text)),
    text: (text: string) => asText(Buffer.from(text)),
  };
  const tricky = fc.string({
    unit: fc.constantFrom(
      "\\",
      "n",
      "u200b",
      "u{e0041}",
      "x00",
      "\0",
      "\n",
      "\r",
      "\u200b",
      "\u{e0041}",
    ),
    maxLength: 3,
  });

  it.each([
    "009b",
    "00a0",
    "00ad",
    "061c",
    "200b",
    "200d",
    "2028",
    "202e",
    "2066",
    "3164",
    "fe0f",
    "feff",
  ])("shows U+%s as an escape in every view", (hex) => {
    const text = `["a${String.fromCharCode(Number.parseInt(hex, 16))}b"]`;
    const shown = [...Object.values(views).map((view) => view(text)), asJson(Buffer.from(text))];
    for (const one of shown) expect(one).toContain(`a\\u${hex}b`);
  });

  it.each(Object.entries(views))("never shows two texts alike as a %s", async (_, view) => {
    const seen = new Map<string | undefined, string>();
    for (const text of await fc.sample(tricky, { numRuns: 5_000, seed: 1 })) {
      const shown = view(text);
      if (shown !== undefined) expect(seen.get(shown) ?? text).toBe(text);
      seen.set(shown, text);
    }
  });

  it("reveals a key's outer spaces and separate accents", () => {
    const labels = [" a b ", "e\u0301", "\u00e9"].map(views.key);
    expect(labels).toEqual(["\\u0020a b\\u0020", "e\\u0301", "\u00e9"]);
  });

  it("leaves ordinary text alone", () => {
    const text = "C:\\users\\u00e9\n\tשלום 世界 🙂";
    expect(views.text(text)).toBe(text);
  });

  it("restores edited text exactly, and refuses an invalid escape", async () => {
    await fc.assert(fc.property(tricky, (text) => unescaped(escaped(text)) === text));
    for (const text of ["a\\", "\\u20", "\\ud800", "\\u{110000}"])
      expect(unescaped(text)).toBeUndefined();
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

describe("the axis of a job's timeline", () => {
  it("is proportional if the spans are alike", () => {
    const axis = timeAxis([0, 4_000, 1_000, 1_000, 2_000]);
    expect([axis.isShortened, ...[0, 1_000, 4_000].map(axis.percentOf)]).toEqual([
      false,
      0,
      25,
      100,
    ]);
  });

  it("leaves room for the steps before a wait of a day", () => {
    const axis = timeAxis([0, 500, 1_000, 1_500, 86_400_000]);
    expect([axis.isShortened, axis.percentOf(1_500)]).toEqual([true, 50]);
  });
});

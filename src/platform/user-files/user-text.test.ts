import { describe, expect, it } from "vitest";
import { strangeCharacter, userPem, userSecret, userText } from "./user-text.ts";

const text = 'a = 1\nb = "ü 𝄞"\n';

function utf16(content: string, bigEndian = false): Uint8Array {
  const bytes = Buffer.from(`\ufeff${content}`, "utf16le");
  return bigEndian ? bytes.swap16() : bytes;
}

describe("userText", () => {
  it.each([
    { name: "UTF-8", bytes: Buffer.from(text) },
    { name: "UTF-8 with a byte order mark", bytes: Buffer.from(`\ufeff${text}`) },
    { name: "UTF-16LE from PowerShell 5", bytes: utf16(text.replaceAll("\n", "\r\n")) },
    { name: "UTF-16BE", bytes: utf16(text, true) },
    { name: "CRLF", bytes: Buffer.from(text.replaceAll("\n", "\r\n")) },
    { name: "CR", bytes: Buffer.from(text.replaceAll("\n", "\r")) },
  ])("decodes $name to the same text", ({ bytes }) => {
    expect(userText(bytes)).toBe(text);
  });

  it.each([
    {
      name: "Latin-1 text",
      bytes: Buffer.from("ab\nc ä\n", "latin1"),
      told: "line 2, column 3",
    },
    { name: "an invalid first byte", bytes: Buffer.from([0xff, 0x41]), told: "line 1, column 1" },
    { name: "a truncated character", bytes: Buffer.from([0x41, 0xe2, 0x82]), told: "line 1" },
    {
      name: "UTF-16 without a byte order mark",
      bytes: Buffer.from("ab", "utf16le"),
      told: "UTF-16",
    },
    { name: "truncated UTF-16", bytes: utf16("ab").subarray(0, 5), told: "UTF-16" },
  ])("reports why decoding failed for $name", ({ bytes, told }) => {
    expect(() => userText(bytes)).toThrow(told);
  });
});

it("userSecret returns the first line with any line ending", () => {
  for (const end of ["", "\n", "\r\n", "\r", "\n\n"]) {
    expect(userSecret(Buffer.from(`pass word ${end}`))).toBe("pass word ");
    expect(userSecret(utf16(`pass word ${end}`))).toBe("pass word ");
  }
});

it("userPem converts UTF-16 and leaves other input unchanged", () => {
  const der = Uint8Array.of(0x30, 0x82, 0xff);
  expect(userPem(der)).toBe(der);
  expect(Buffer.from(userPem(utf16("-----BEGIN"))).toString()).toBe("-----BEGIN");
});

describe("strangeCharacter", () => {
  it.each([
    ["a = 1\nb\u00a0= 2", "a no-break space (U+00A0) in line 2, column 2"],
    ["𝄞\u200b", "a zero-width space (U+200B) in line 1, column 2"],
    ["a = \u201cx\u201d", "a typographic quote (U+201C) in line 1, column 5"],
    ["a\u2003", "an unusual space (U+2003) in line 1, column 2"],
    ["a\u202e", "an invisible character (U+202E) in line 1, column 2"],
    ["a\u0007", "a control character (U+0007) in line 1, column 2"],
  ])("names %j", (content, told) => {
    expect(strangeCharacter(content)).toBe(told);
  });

  it("returns undefined for ordinary text", () => {
    expect(strangeCharacter('a = "ü"\t# 1\n')).toBeUndefined();
  });
});

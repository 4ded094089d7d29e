import { describe, expect, it } from "vitest";
import { isEngineError } from "../../base/errors.ts";
import { readScript } from "./read-script.ts";

describe("the parser for text transaction scripts", () => {
  it("parses comparisons, then-steps and else-steps separated by blank lines", () => {
    const text = [
      "# who has it?",
      'value("owner") = "me and you"',
      "version(owner) > 3",
      "",
      "put owner 'you \\n' --ttl 30s",
      "# nothing to see",
      "get config/ --prefix --limit 2 --order descending --keys-only",
      "",
      'del "a\\tb" --range-end z',
    ].join("\n");
    expect(readScript(text)).toEqual([
      { line: 2, part: "if", condition: { key: "owner", value: { equal: "me and you" } } },
      { line: 3, part: "if", condition: { key: "owner", version: { greater: 3 } } },
      {
        line: 5,
        part: "then",
        step: { kind: "put", key: "owner", value: "you \\n", ttlMs: 30_000 },
      },
      {
        line: 7,
        part: "then",
        step: {
          kind: "range",
          keys: { prefix: "config/" },
          limit: 2,
          order: "descending",
          keysOnly: true,
          countOnly: false,
        },
      },
      { line: 9, part: "else", step: { kind: "delete", keys: { start: "a\tb", end: "z" } } },
    ]);
  });

  it("supports puts that keep the key's lease, in both text and JSON scripts", () => {
    const step = { kind: "put", key: "a", value: "1", keepLease: true };
    const json = JSON.stringify({ else: [step] });
    for (const text of ["\n\nput a 1 --keep-lease", json]) {
      expect(readScript(text)).toMatchObject([{ part: "else", step }]);
    }
  });

  it("allows an empty section, as etcdctl does", () => {
    expect(readScript("\nput a 1\n")).toMatchObject([{ part: "then" }]);
    expect(readScript("\n\nput a 1\n\n")).toMatchObject([{ part: "else" }]);
  });

  it('accepts a value with a leading dash after "--", and otherwise suggests adding "--"', () => {
    expect(readScript("\nput -- java -Xmx2g")).toMatchObject([
      { step: { key: "java", value: "-Xmx2g" } },
    ]);
    expect(() => readScript("\nput java -Xmx2g")).toThrow("put -- KEY -Xmx2g");
  });

  it("points out a look-alike character in a script that fails to parse", () => {
    expect(() => readScript("value(\u201ck\u201d) = 1 2")).toThrow(
      "a typographic quote (U+201C) in line 1",
    );
  });

  it.each(["", "\n", "# put a 1", "{}", '{"then": []}'])("rejects an empty script: %j", (text) => {
    expect(() => readScript(text)).toThrow("no steps");
  });

  it.each([
    ['exists("k")', { key: "k", exists: true }],
    ["missing(k)", { key: "k", exists: false }],
    ['value("a)b") != "x"', { key: "a)b", value: { notEqual: "x" } }],
    ['value("k") = ""', { key: "k", value: { equal: "" } }],
    ["mod('k') < \"7\"", { key: "k", modRevision: { less: 7 } }],
    ["create(k) = 0", { key: "k", createRevision: { equal: 0 } }],
    ["lease( k ) = 5", { key: "k", lease: { equal: 5 } }],
  ])("compares %s", (text, condition) => {
    expect(readScript(text)).toEqual([{ line: 1, part: "if", condition }]);
  });

  it.each([
    { text: "\nvalue(k) = x", says: /^line 2: a step must start with put, get or del$/ },
    { text: "mod(k) = x", says: /^line 1: expected an integer, got "x"$/ },
    { text: "colour(k) = x", says: /^line 1: cannot compare colour; use one of value, version/ },
    { text: "exists(k) = 1", says: /^line 1: exists\(…\) does not take an operator$/ },
    { text: "value(k)", says: /^line 1: value\(…\) needs an operator: =, !=, < or >$/ },
    { text: "value(k) = a b", says: /^line 1: expected one value, got 2; put it in quotes$/ },
    { text: "k = x", says: /^line 1: expected a comparison such as value\("key"\) = "x"/ },
    { text: "\n# a\nput a 'b", says: /^line 3: cannot parse 'b; is a quote missing\?$/ },
    { text: '\nput a "\\q"', says: /^line 2: unknown escape sequence \\q$/ },
    { text: '\nput a "\\xff"', says: /^line 2: \\xff is not text; use a JSON script/ },
    { text: "\nput a", says: /^line 2: missing required argument 'value'$/ },
    { text: "\nput a b c", says: /^line 2: too many arguments for 'put'/ },
    { text: "\nput a b --ttl 30", says: /^line 2: .*duration with a unit/ },
    { text: "\nput a b --ttl 3s --lease 4", says: /^line 2: .*cannot be used with/ },
    { text: "\nput a b --keep-lease --ttl 3s", says: /^line 2: .*cannot be used with/ },
    { text: "\nget b --range-end a", says: /^line 2: --range-end "a" must be greater than "b"$/ },
    { text: "\nget a --rev 3", says: /^line 2: unknown option '--rev'/ },
    { text: "\n\n\nput a b", says: /^line 4: a transaction has three parts/ },
  ])("rejects invalid input with its line number: $text", ({ text, says }) => {
    expect(refusal(text)).toMatch(says);
  });
});

describe("the parser for JSON transaction scripts", () => {
  it("parses a transaction in the API's format", () => {
    const script = `{
      "if": [
        {"key": "owner", "value": {"notEqual": "me"}},
        {"key": {"prefix": "a/"}, "exists": true}
      ],
      "then": [{"kind": "put", "key": {"base64": "AP8="}, "value": "1", "ttlMs": 5}],
      "else": [
        {"kind": "txn", "if": [{"key": "k", "version": 2}], "then": [{"kind": "delete", "keys": "k"}]},
        {"kind": "range", "keys": {"start": "a", "end": "b"}, "limit": 3, "order": "descending"}
      ]
    }`;
    expect(readScript(script)).toEqual([
      { line: 3, part: "if", condition: { key: "owner", value: { notEqual: "me" } } },
      { line: 4, part: "if", condition: { key: { prefix: "a/" }, exists: true } },
      {
        line: 6,
        part: "then",
        step: { kind: "put", key: Buffer.of(0, 255), value: "1", ttlMs: 5 },
      },
      {
        line: 8,
        part: "else",
        step: {
          kind: "txn",
          if: [{ key: "k", version: 2 }],
          // biome-ignore lint/suspicious/noThenProperty: the name that transactions have
          then: [{ kind: "delete", keys: "k" }],
          else: [],
        },
      },
      {
        line: 9,
        part: "else",
        step: { kind: "range", keys: { start: "a", end: "b" }, limit: 3, order: "descending" },
      },
    ]);
  });

  it.each([
    {
      text: '{"if": [],\n "then" [] }',
      says: /^line 2: expected a colon after "then", got \[$/,
    },
    { text: '{"if": [\n}', says: /^line 2: expected a value, got \}$/ },
    { text: '{"then": []\n"else": []}', says: /^line 2: expected a comma or \}, got "else"$/ },
    { text: '{"then":\n [tru]}', says: /^line 2: tru\]\} is not valid JSON$/ },
    { text: '{"then": [\n', says: /^line 1: expected a value, got end of input$/ },
    { text: '{"then": []}\n{', says: /^line 2: unexpected text after the transaction/ },
    { text: '{"then": [],\n"then": []}', says: /^line 2: duplicate field then$/ },
    {
      text: '{\n"when": []}',
      says: /^line 2: unknown field when in a transaction; expected if, then, else$/,
    },
    { text: '{"then": [{"kind": "constructor"}]}', says: /^line 1: a step's kind must be one of/ },
    { text: '{"then": {}}', says: /^line 1: then must be an array$/ },
    {
      text: '{"then": [\n{"kind": "pot"}]}',
      says: /^line 2: a step's kind must be one of put, delete/,
    },
    {
      text: '{"then": [{"kind": "put",\n"ttl": 5}]}',
      says: /^line 2: unknown field ttl in a put; expected/,
    },
    {
      text: '{"then": [{"kind": "put",\n"lease": "5"}]}',
      says: /^line 2: lease must be a number$/,
    },
    {
      text: '{"then": [{"kind": "delete",\n"keys": {"from": "a"}}]}',
      says: /^line 2: unknown field from in keys/,
    },
    {
      text: '{"if": [{"key": "k",\n"value": {"greater": 1, "less": 5}}]}',
      says: /^line 2: a test/,
    },
    {
      text: '{"then": [{"kind": "put",\n"value": {"base64": "*"}}]}',
      says: /^line 2: "\*" is not valid b/,
    },
    { text: `{"if": ${"[".repeat(70)}`, says: /^line 1: nested more than 64 levels deep$/ },
  ])("rejects invalid input with its line number: $text", ({ text, says }) => {
    expect(refusal(text)).toMatch(says);
  });
});

function refusal(text: string): string {
  try {
    readScript(text);
  } catch (error) {
    if (isEngineError(error, "INVALID_REQUEST")) return error.message;
    throw error;
  }
  throw new Error("expected the script to be rejected");
}

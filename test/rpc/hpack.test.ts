// @group processes
import { connect } from "node:http2";
import { type AddressInfo, createServer } from "node:net";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { HeaderEncoder, type HeaderFields } from "../../src/wire/rpc/http2/header-encoder.ts";
import { HpackDecoder } from "../../src/wire/rpc/http2/hpack-decoder.ts";
import { RequestHeaders } from "../../src/wire/rpc/server/request-headers.ts";
import { ServerConnection } from "../../src/wire/rpc/server/server-connection.ts";
import { Prng } from "../../tools/harness/index.ts";

const decoderOf = (bytesMax: number): HpackDecoder<RequestHeaders> =>
  new HpackDecoder(bytesMax, (fields, isTooLarge) => new RequestHeaders(fields, isTooLarge));
const hex = (text: string): Buffer => Buffer.from(text.replaceAll(" ", ""), "hex");

describe("the HPACK decoder on the examples in RFC 7541, appendix C", () => {
  it.each([
    {
      name: "plain (C.3)",
      blocks: [
        "8286 8441 0f77 7777 2e65 7861 6d70 6c65 2e63 6f6d",
        "8286 84be 5808 6e6f 2d63 6163 6865",
        "8287 85bf 400a 6375 7374 6f6d 2d6b 6579 0c63 7573 746f 6d2d 7661 6c75 65",
      ],
    },
    {
      name: "with Huffman codes (C.4)",
      blocks: [
        "8286 8441 8cf1 e3c2 e5f2 3a6b a0ab 90f4 ff",
        "8286 84be 5886 a8eb 1064 9cbf",
        "8287 85bf 4088 25a8 49e9 5ba9 7d7f 8925 a849 e95b b8e8 b4bf",
      ],
    },
  ])("decodes requests: $name", ({ blocks }) => {
    const decoder = decoderOf(4_096);
    const [first, second, third] = blocks.map((block) => decoder.decode(hex(block)));
    expect(first).toMatchObject({ method: "GET", path: "/", authority: "www.example.com" });
    expect(second?.authority).toBe("www.example.com");
    expect(second?.get("cache-control")).toEqual(["no-cache"]);
    expect(third).toMatchObject({ path: "/index.html", authority: "www.example.com" });
    expect(third?.get("custom-key")).toEqual(["custom-value"]);
  });

  it("evicts the oldest entries when the table is full (C.5)", () => {
    const decoder = decoderOf(4_096);
    // A table of 110 bytes holds two of these three.
    decoder.decode(hex("3f 4f 40 01 61 01 31 40 01 62 01 32 40 01 63 01 33"));
    expect(decoder.decode(hex("be")).get("c")).toEqual(["3"]);
    expect(decoder.decode(hex("c0")).get("a")).toEqual(["1"]);
    decoder.decode(hex("40 01 64 01 34"));
    expect(decoder.decode(hex("c0")).get("b")).toEqual(["2"]);
    expect(() => decoder.decode(hex("c1"))).toThrow("HPACK decoding failed: index 65");
  });
});

describe("invalid HPACK blocks", () => {
  it.each([
    { name: "field 0", block: "80" },
    { name: "a table size above 4096 bytes", block: "3f e2 1f" },
    { name: "a truncated string", block: "40 05 61" },
    { name: "an unterminated integer", block: "ff ff ff ff ff ff ff" },
    { name: "an invalid Huffman code", block: "00 81 00 00" },
    { name: "a Huffman string that contains EOS", block: "00 84 ff ff ff ff 00" },
    { name: "a Huffman string with more than seven bits of padding", block: "00 82 1f ff 00" },
  ])("cause a connection error: $name", ({ block }) => {
    const decoder = decoderOf(4_096);
    expect(() => decoder.decode(hex(block))).toThrow("HPACK decoding failed");
  });
});

it("does not reuse a cached header block after the dynamic table changes", () => {
  const decoder = decoderOf(4_096);
  const remember = (path: string) => decoder.decode(Buffer.from(`\x44\x02${path}`, "latin1"));
  const newest = () => decoder.decode(hex("be")).path;
  remember("/a");
  expect([newest(), newest(), newest()]).toEqual(["/a", "/a", "/a"]);
  remember("/b");
  expect(newest()).toBe("/b");
});

it("flags an oversized header list and still decodes the next one", () => {
  const decoder = decoderOf(100);
  const field = "00 01 61 0a 30313233343536373839";
  expect(decoder.decode(hex(field.repeat(3))).isTooLarge).toBe(true);
  expect(decoder.decode(hex(field.repeat(2)))).toMatchObject({ isTooLarge: false });
});

it("decodes headers encoded by node:http2", async () => {
  const received: RequestHeaders[] = [];
  const server = createServer((socket) => {
    new ServerConnection(socket, {
      streamsMax: 10,
      headerBytesMax: 1024 * 1024,
      isOpenEnded: () => true,
      receivesMuch: () => undefined,
      lingering: () => 0,
      closed: () => undefined,
      onError: (error) => expect.unreachable(String(error)),
      onFlood: () => undefined,
      opened: (stream, headers) => {
        received.push(headers);
        stream.sendHeaders([[":status", "200"]]);
        stream.end([["done", "yes"]]);
        return undefined;
      },
    });
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const session = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  const character = fc.integer({ min: 0x20, max: 0xff }).filter((at) => at !== 0x7f);
  const unit = character.map((at) => String.fromCharCode(at));
  // Trailing zeros make the encoder choose Huffman coding even for rare characters.
  const value = fc.tuple(fc.string({ unit, maxLength: 20 }), fc.constantFrom("", "0".repeat(80)));
  // Reuse a few names, so that the dynamic table is used and fills up.
  const headers = fc.dictionary(
    fc.constantFrom("a", "b-c", "x-long-name-of-a-header", "authorization"),
    value,
  );
  await fc.assert(
    fc.property(headers, async (sent) => {
      const entries = Object.entries(sent).map(([name, parts]) => [name, parts.join("").trim()]);
      const trimmed: Record<string, string> = Object.fromEntries(entries);
      const stream = session.request({ ":path": "/x", ...trimmed });
      stream.resume();
      await new Promise((resolve) => stream.once("close", resolve));
      const last = received.at(-1);
      for (const [name, text] of Object.entries(trimmed)) expect(last?.get(name)).toEqual([text]);
    }),
    { numRuns: 300 },
  );
  session.close();
  await new Promise((resolve) => server.close(resolve));
});

describe("response headers", () => {
  const begun: HeaderFields = [
    [":status", "200"],
    ["content-type", "application/grpc+proto"],
  ];
  const ended: HeaderFields = [
    ["grpc-status", "0"],
    ["grpc-message", "OK"],
  ];

  it("round-trip, and take one byte per field when they are repeated", () => {
    const encoder = new HeaderEncoder((name) => name !== "why");
    const decoder = decoderOf(4_096);
    for (let at = 0; at < 5; at++) {
      expect(decoder.decode(encoder.encode(begun)).get("content-type")).toEqual([begun[1]?.[1]]);
      const failed = decoder.decode(
        encoder.encode([
          ["grpc-status", "7"],
          ["why", `no ${"x".repeat(300)}\n`],
        ]),
      );
      expect(failed.get("grpc-status")).toEqual(["7"]);
      expect(failed.get("why")).toEqual([`no ${"x".repeat(300)}?`]);
      const last = decoder.decode(encoder.encode(ended));
      expect([last.get("grpc-status"), last.get("grpc-message")]).toEqual([["0"], ["OK"]]);
    }
    expect(encoder.encode(begun)).toHaveLength(2);
    expect(encoder.encode(ended)).toHaveLength(2);
  });

  it("round-trip when changing values overflow the dynamic table many times", () => {
    const encoder = new HeaderEncoder(() => true);
    const decoder = decoderOf(16_384);
    const random = new Prng(1);
    for (let at = 0; at < 2_000; at++) {
      // Forty fields do not all fit in the table, so repeats hit entries near eviction or just
      // evicted.
      const which = random.below(40);
      const name = `name-${which}`;
      const value = "v".repeat(20 * which);
      expect(decoder.decode(encoder.encode([[name, value]])).get(name)).toEqual([value]);
    }
  });

  it.each([{ bytes: 0 }, { bytes: 300 }])(
    "respect a dynamic table limit that shrinks to $bytes bytes",
    ({ bytes }) => {
      const encoder = new HeaderEncoder((name) => name !== "why");
      const decoder = decoderOf(4_096);
      for (let at = 0; at < 3; at++) {
        for (const fields of [begun, ended]) decoder.decode(encoder.encode(fields));
      }
      encoder.limit(bytes);
      const block = encoder.encode(ended);
      // The block starts with the table size update.
      expect(block[0]).toBe(bytes === 0 ? 0x20 : 0x3f);
      for (let at = 0; at < 3; at++) {
        const last = decoder.decode(at === 0 ? block : encoder.encode(ended));
        expect([last.get("grpc-status"), last.get("grpc-message")]).toEqual([["0"], ["OK"]]);
      }
      expect(encoder.encode(ended).length > 2).toBe(bytes === 0);
    },
  );
});

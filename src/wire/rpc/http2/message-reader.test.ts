import { deflateSync, gzipSync } from "node:zlib";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { grpcFrame } from "../../../../test/server/raw-socket.ts";
import { MessageReader } from "./message-reader.ts";

/** Returns a listener that records a reader's events in order. */
function listen(): {
  told: string[];
  over: Promise<void>;
  listener: ConstructorParameters<typeof MessageReader>[0];
} {
  const told: string[] = [];
  let end: () => void;
  const over = new Promise<void>((resolve) => {
    end = resolve;
  });
  const listener = {
    message: (bytes: Buffer) => void told.push(bytes.toString("latin1")),
    ended: () => {
      told.push("end");
      end();
    },
    failed: (kind: string) => {
      told.push(kind);
      end();
    },
  };
  return { told, over, listener };
}

it.each([
  { encoding: "", pack: undefined },
  { encoding: "gzip", pack: gzipSync },
  { encoding: "deflate", pack: deflateSync },
])(
  "reassembles compressed and uncompressed messages in order from any chunking ($encoding)",
  async ({ encoding, pack }) => {
    const message = fc.record({ text: fc.string({ maxLength: 40 }), isPacked: fc.boolean() });
    const input = fc.record({
      messages: fc.array(message, { maxLength: 6 }),
      piece: fc.integer({ min: 1, max: 30 }),
    });
    await fc.assert(
      fc.property(input, async ({ messages, piece }) => {
        const framed = messages.map(({ text, isPacked }) => {
          const bytes = Buffer.from(text);
          return isPacked && pack !== undefined ? grpcFrame(pack(bytes), 1) : grpcFrame(bytes);
        });
        const all = Buffer.concat(framed);
        const { told, over, listener } = listen();
        const reader = new MessageReader(listener, 1_000, encoding);
        for (let at = 0; at < all.length; at += piece)
          reader.push(all.subarray(at, at + piece), false);
        reader.push(Buffer.alloc(0), true);
        await over;
        expect(told).toEqual([
          ...messages.map(({ text }) => Buffer.from(text).toString("latin1")),
          "end",
        ]);
      }),
      { numRuns: 100 },
    );
  },
);

it("delivers nothing after an oversized message, whether or not it is compressed", async () => {
  for (const [encoding, large] of [
    ["", grpcFrame(Buffer.alloc(101))],
    ["gzip", grpcFrame(gzipSync(Buffer.alloc(101)), 1)],
  ] as const) {
    const { told, over, listener } = listen();
    const reader = new MessageReader(listener, 100, encoding);
    reader.push(
      Buffer.concat([grpcFrame(Buffer.from("a")), large, grpcFrame(Buffer.from("b"))]),
      true,
    );
    await over;
    await new Promise(setImmediate);
    expect(told).toEqual(["a", "tooLarge"]);
  }
});

it("rejects an oversized message that arrives in a single chunk", () => {
  const { told, listener } = listen();
  new MessageReader(listener, 100, "").push(grpcFrame(Buffer.alloc(101)), true);
  expect(told).toEqual(["tooLarge"]);
});

it("reuses its buffer after lend() without corrupting messages queued behind a compressed one", async () => {
  const { told, over, listener } = listen();
  const memories = new Set<ArrayBufferLike>();
  const message = (bytes: Buffer): void => {
    memories.add(bytes.buffer);
    listener.message(bytes);
  };
  const reader = new MessageReader({ ...listener, message }, 20_000, "gzip");
  reader.lend();
  const [a, b] = ["a", "b"].map((letter) => grpcFrame(Buffer.alloc(10_000, letter)));
  reader.push(a!, false);
  reader.push(b!.subarray(0, 100), false);
  reader.push(b!.subarray(100), false);
  expect(memories.size).toBe(1);
  for (const part of [grpcFrame(gzipSync("c"), 1), a!, b!]) reader.push(part, part === b);
  await over;
  const [as, bs] = ["a".repeat(10_000), "b".repeat(10_000)];
  expect(told).toEqual([as, bs, "c", as, bs, "end"]);
});

it("decompresses one message at a time and returns no flow-control credit while paused", async () => {
  const { told, over, listener } = listen();
  let credit = 0;
  const source = {
    owner: {},
    read: (bytes: number) => {
      credit += bytes;
    },
    guard: (work: () => void) => work(),
  };
  const first = new Promise<void>((resolve) => {
    const { message } = listener;
    listener.message = (bytes) => {
      message(bytes);
      reader.setPaused(told.length === 1);
      resolve();
    };
  });
  const reader = new MessageReader(listener, 1_000, "gzip", source);
  const [a, b, c] = [..."abc"].map((text) => grpcFrame(gzipSync(text), 1));
  const body = Buffer.concat([a!, b!, c!]);
  reader.push(body, true);
  await first;
  expect({ told, credit }).toEqual({ told: ["a"], credit: 0 });
  expect(reader.bufferedBytes).toBe(b!.length + c!.length - 5);
  reader.setPaused(false);
  await over;
  expect({ told, credit }).toEqual({ told: ["a", "b", "c", "end"], credit: body.length });
});

it("holds back a message whose decompression finishes while the reader is paused", async () => {
  const { told, over, listener } = listen();
  const reader = new MessageReader(listener, 1_000, "gzip");
  reader.push(grpcFrame(gzipSync("abc"), 1), true);
  reader.setPaused(true);
  await expect.poll(() => reader.bufferedBytes).toBe(3);
  expect(told).toEqual([]);
  reader.setPaused(false);
  await over;
  expect(told).toEqual(["abc", "end"]);
});

it("delivers a backlog over several event-loop iterations", async () => {
  const { told, over, listener } = listen();
  const reader = new MessageReader(listener, 1_000, "");
  reader.setPaused(true);
  reader.push(Buffer.alloc(5 * 1_000), true);
  reader.setPaused(false);
  await Promise.resolve();
  expect(told).toHaveLength(256);
  await over;
  expect(told).toHaveLength(1_001);
});

it.each([
  { encoding: "", flag: 1, expected: "garbled" },
  { encoding: "identity", flag: 1, expected: "garbled" },
  { encoding: "gzip", flag: 2, expected: "garbled" },
  { encoding: "valueOf", flag: 1, expected: "unknownEncoding" },
])(
  "rejects the compression flag $flag with the encoding $encoding",
  ({ encoding, flag, expected }) => {
    const { told, listener } = listen();
    new MessageReader(listener, 100, encoding).push(grpcFrame(gzipSync("a"), flag), true);
    expect(told).toEqual([expected]);
  },
);

import { expect, it } from "vitest";
import { attribute } from "./attribute.js";

const node = (id: number, functionName: string, url: string, children: number[] = []) => ({
  ...{ id, callFrame: { functionName, url }, children },
});
const dist = (path: string) => `file:///d-engine/packages/${path}.js`;

it("time spent in a codec or in Node.js is attributed to the calling phase", () => {
  const nodes = [
    node(1, "(root)", "", [2, 6, 8, 9, 10]),
    node(2, "put", dist("server/dist/embedded-client"), [3, 4]),
    node(3, "encodePut", dist("codec/dist/write-command-encoder")),
    node(4, "append", dist("storage/dist/log/log-writer"), [5, 7]),
    node(5, "encodeEntry", dist("codec/dist/entry-encoder")),
    node(6, "(garbage collector)", ""),
    node(7, "crc32", "node:zlib"),
    node(8, "(program)", ""),
    node(9, "(idle)", ""),
    node(10, "measure", "file:///d-engine/bench/dist/phases/measure-phases.js", [11]),
    node(11, "post", "node:inspector", [12]),
    node(12, "dispatch", ""),
  ];
  const samples = [2, 3, 4, 5, 6, 7, 8, 9, 12];
  const timeDeltas = [1, 2, 4, 8, 16, 32, 64, 128, 256];
  expect(Object.fromEntries(attribute({ nodes, samples, timeDeltas }))).toEqual({
    "client: limits, encode": 1 + 2,
    "log: encode, checksum": 4 + 8 + 32,
    "garbage collector": 16,
    "event loop, native code": 64,
    idle: 128,
    profiler: 256,
  });
});

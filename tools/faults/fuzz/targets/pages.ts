import { crc32 } from "node:zlib";
import { EngineError, isEngineError } from "../../../../src/base/errors.ts";
import { InvariantViolation } from "../../../../src/base/invariant.ts";
import type { PageSource } from "../../../../src/raft/ports/page-store.ts";
import { KvStore } from "../../../../src/store/kv/kv-store.ts";
import { Forest } from "../../../../src/store/kv/pages/forest.ts";
import { Page, POINTER_BYTES } from "../../../../src/store/kv/pages/page.ts";
import { PageCheck } from "../../../../src/store/kv/pages/page-check.ts";
import { Pager } from "../../../../src/store/kv/pages/pager.ts";
import { prefixRange } from "../../../../src/store/kv/prefix-range.ts";
import { recordValue } from "../../../../src/store/kv/records/record.ts";
import type { FuzzTarget } from "../target.ts";

const sizes = { pageBytes: 128, inlineBytesMax: 16, cacheBytes: 4_096 };

/** A file whose checksums all match, so that every change reaches the code that parses pages. */
function unchecked(file: Uint8Array): PageSource {
  return {
    crc32: () => 0,
    pathOf: () => "the file",
    read(_file, offset, target) {
      if (offset + target.length > file.length) {
        throw new EngineError("DATA_CORRUPTION", "the file is too short");
      }
      target.set(file.subarray(offset, offset + target.length));
      return true;
    },
  };
}

function storeOn(source: PageSource): KvStore {
  const pager = new Pager(sizes);
  pager.attach(source);
  return new KvStore({ forest: new Forest(pager) });
}

/** Returns the level of a root, a pointer to it, and the file. */
function example(crc: PageSource["crc32"]): Uint8Array {
  const store = storeOn({ ...unchecked(new Uint8Array(0)), crc32: crc });
  for (let at = 0; at < 40; at++) store.set(`key/${at}`, new Uint8Array(at), 0, at);
  const flush = store.forest.flush(1);
  const pieces: Uint8Array[] = [];
  for (let piece = flush.next(); piece; piece = flush.next()) pieces.push(piece.slice());
  flush.commit();
  const root = store.forest.storedRoots[0]!;
  const head = new Uint8Array(1 + POINTER_BYTES).fill(root.level);
  root.putPointer(head, 1);
  return Buffer.concat([head, ...pieces]);
}

/** Reads a whole tree in every way, and returns its keys and values. */
function readAll(bytes: Uint8Array, crc: PageSource["crc32"]): string {
  const head = new Uint8Array(1 + POINTER_BYTES);
  head.set(bytes.subarray(0, head.length));
  const source = { ...unchecked(bytes.subarray(head.length)), crc32: crc };
  const store = storeOn(source);
  const root = Page.at(head, 1, head[0]!);
  store.forest.trees.records.setRoot(root);
  const seen: string[] = [];
  store.records.walk(
    prefixRange(""),
    (key, record) => seen.push(key, `${recordValue(record)}`) > 0,
  );
  store.records.walkBack(prefixRange(""), (key) => seen.push(key) > 0);
  seen.push(`${store.records.count(prefixRange("key/1"))} ${store.records.value("key/20")}`);
  new PageCheck(source, { damaged: () => undefined }).step(root, "", 1_000_000);
  return seen.join();
}

const isDamage = (error: unknown): boolean => isEngineError(error, "DATA_CORRUPTION");

export const pageTargets: readonly FuzzTarget[] = [
  {
    name: "pages/parser",
    samples: () => [example(() => 0)],
    run: (bytes) => readAll(bytes, () => 0),
    // Only our own bug can give a malformed record a matching checksum, so records are asserted.
    isRefusal: (error) => isDamage(error) || error instanceof InvariantViolation,
  },
  {
    name: "pages/checksums",
    samples: () => [example(crc32)],
    run(bytes) {
      const intact = example(crc32);
      // The root's own file has a checksum, so the pointer in front is taken to be intact.
      const head = intact.subarray(0, 1 + POINTER_BYTES);
      const found = readAll(Buffer.concat([head, bytes.subarray(head.length)]), crc32);
      if (found !== readAll(intact, crc32)) throw new Error("damaged pages were served");
    },
    isRefusal: isDamage,
  },
];

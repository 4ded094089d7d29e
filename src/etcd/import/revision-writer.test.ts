import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { Bed } from "../../../test/etcd/bed.ts";
import { type Fate, readerOf, sessionOf } from "../../../test/etcd/bed-target.ts";
import { plain } from "../../../test/etcd/comparable.ts";
import { isEngineError } from "../../base/errors.ts";
import { resolved } from "../../member/node/driver/testing/outcome.ts";
import { Event_EventType, KV, Watch } from "../../wire/proto/etcd.ts";
import { everyKey } from "./etcd-client.ts";
import type { Change, Revision } from "./revision-feed.ts";
import { RevisionWriter } from "./revision-writer.ts";
import { WriteSession } from "./write-session.ts";

const keys = fc.integer({ min: 0, max: 5 }).map((n) => Buffer.from(`${n}`));
const write = fc.record({ keys: fc.uniqueArray(keys, { minLength: 1 }), isDelete: fc.boolean() });

/** Performs the writes and resolves with the revisions that a watch reports. */
async function revisionsOf(
  bed: Bed,
  writes: readonly { readonly keys: readonly Buffer[]; readonly isDelete: boolean }[],
): Promise<readonly Revision[]> {
  const changes: Change[] = [];
  const watch = bed.open(Watch.method.watch, ({ events }) => changes.push(...(events as Change[])));
  watch.send({
    requestUnion: { case: "createRequest", value: { ...everyKey, startRevision: 2n } as never },
  });
  for (const { keys: written, isDelete } of writes) {
    const success = written.map((key) => ({
      request: isDelete
        ? { case: "requestDeleteRange" as const, value: { key } }
        : { case: "requestPut" as const, value: { key, value: key } },
    }));
    await bed.ask(KV.method.txn, { success });
  }
  await bed.running.clock.advance(100);
  const numbers = [...new Set(changes.map(({ kv }) => Number(kv.modRevision)))];
  return numbers.map((number) => ({
    number,
    changes: changes.filter(({ kv }) => Number(kv.modRevision) === number),
  }));
}

async function writerTo(target: Bed, fate: () => Fate = () => "answered"): Promise<RevisionWriter> {
  await target.ask(KV.method.range, everyKey);
  const session = new WriteSession(async () => sessionOf(target, fate));
  return new RevisionWriter(readerOf(target), session, 1);
}

const contentOf = async (bed: Bed) => plain(await bed.ask(KV.method.range, everyKey));

describe("RevisionWriter", () => {
  it("applies each revision once and in order despite lost and delayed calls", async () => {
    const fates = fc.constantFrom<Fate>("answered", "request lost", "answer lost", "late");
    const runs = fc.tuple(fc.array(write, { minLength: 1, maxLength: 12 }), fc.iterator(fates));
    await fc.assert(
      fc.property(runs, async ([writes, coming]) => {
        const [source, target] = [await Bed.start(), await Bed.start()];
        const revisions = await revisionsOf(source, writes);
        // The network recovers after 40 calls.
        let calls = 0;
        const fate = (): Fate => (calls++ > 40 ? "answered" : coming.next().value!);
        const writer = await writerTo(target, fate);
        for (let done = 0; done < revisions.length;) {
          const writing = writer.write(revisions.slice(done)).catch((error: unknown) => {
            if (!isEngineError(error, "CLUSTER_UNAVAILABLE")) throw error;
            return 0;
          });
          done += await resolved(target.running.clock, writing);
        }
        expect(await contentOf(target)).toEqual(await contentOf(source));
      }),
      { numRuns: 30 },
    );
  });

  it("replays a revision whose deletes exceed a transaction's operation limit", async () => {
    const target = await Bed.start();
    const names = Array.from({ length: 10_400 }, (_, n) => Buffer.from(`${10_000 + n}`));
    const revisionOf = (number: number, type: Event_EventType, changed: readonly Buffer[]) => {
      const kv = { value: Buffer.of(), lease: 0n, modRevision: BigInt(number) };
      return {
        number,
        changes: changed.map((key) => ({ type, kv: { ...kv, key } }) as never as Change),
      };
    };
    const kept = new Set([names[0], names[5_000], names[10_399]]);
    const revisions: readonly Revision[] = [
      revisionOf(2, Event_EventType.PUT, names.slice(0, 4_000)),
      revisionOf(3, Event_EventType.PUT, names.slice(4_000, 8_000)),
      revisionOf(4, Event_EventType.PUT, names.slice(8_000)),
      revisionOf(
        5,
        Event_EventType.DELETE,
        names.filter((name) => !kept.has(name)),
      ),
    ];
    const writer = await writerTo(target);
    for (let done = 0; done < revisions.length;) {
      done += await resolved(target.running.clock, writer.write(revisions.slice(done)));
    }
    const content = (await contentOf(target)) as { readonly answer: { readonly kvs: unknown[] } };
    const left = [...kept].map((key) => expect.objectContaining({ key: String(key) }));
    expect(content.answer).toMatchObject({ kvs: left, header: { revision: "5" } });
  });

  it("writes nothing after a gap in the revisions", async () => {
    const [source, target] = [await Bed.start(), await Bed.start()];
    const put = { keys: [Buffer.from("k")], isDelete: false };
    const [first, , third] = await revisionsOf(source, [put, put, put]);
    const writer = await writerTo(target);
    const writing = resolved(target.running.clock, writer.write([first!, third!]));
    await expect(writing).rejects.toThrow(/did not deliver the changes of revision 3/);
    expect(target.running.store.revision).toBe(1);
  });

  it("detects a write by another client", async () => {
    const [source, target] = [await Bed.start(), await Bed.start()];
    const key = Buffer.from("k");
    const revisions = await revisionsOf(source, [{ keys: [key], isDelete: false }]);
    await target.ask(KV.method.put, { key });
    const writer = await writerTo(target);
    const writing = resolved(target.running.clock, writer.write(revisions));
    await expect(writing).rejects.toThrow(/changed by another client/);
  });
});

import {
  Watch,
  type WatchCreateRequest_FilterType,
  type WatchResponse,
} from "@d-engine/proto/etcd";
import fc from "fast-check";
import { expect, it } from "vitest";
import { Bed, type EtcdLike, type Stream } from "./bed.js";
import { plain } from "./comparable.js";
import { EtcdProcess, hasReference } from "./etcd-process.js";
import { changes } from "./requests.js";

const bytes = (text: string): Uint8Array => Buffer.from(text, "latin1");

const watches = fc.record({
  key: fc.constantFrom("", "a", "ab", "b", "c", "d").map(bytes),
  rangeEnd: fc.constantFrom("", "\0", "b", "c").map(bytes),
  startRevision: fc.constantFrom(0n, 0n, 1n, 2n, 20n, 60n, 400n),
  filters: fc.uniqueArray(fc.constantFrom<WatchCreateRequest_FilterType>(0, 1)),
  prevKv: fc.boolean(),
  watchId: fc.constantFrom(0n, 0n, 0n, 0n, 3n, 40n),
});

/** A client that records the responses of many watches on one stream. */
class Reader {
  readonly told: WatchResponse[] = [];
  readonly stream: Stream<(typeof Watch.method.watch)["input"]>;

  constructor(etcd: EtcdLike) {
    this.stream = etcd.open(Watch.method.watch, (answer) => this.told.push(answer));
  }

  /** Each watch's creation, events and cancellation, regardless of batching. */
  get story(): unknown {
    const stories: Record<string, unknown[]> = {};
    for (const { watchId, created, canceled, cancelReason, events } of this.told) {
      stories[`${watchId}`] ??= [];
      const story = stories[`${watchId}`]!;
      if (created || canceled) story.push({ created, canceled, cancelReason });
      story.push(...events.map(plain));
    }
    return stories;
  }
}

it.runIf(hasReference)(
  "sends each watch the same events as etcd does, in the same order (needs npm run etcd-reference)",
  async () => {
    const seed = Number(process.env.SEED ?? Math.floor(Math.random() * 2 ** 31));
    await using etcd = await EtcdProcess.startReference();
    const ours = await Bed.start();
    const both = [etcd, ours];
    const steps = fc.sample(changes, { numRuns: 300, seed });
    const change = async (count: number): Promise<void> => {
      for (const stepAt of steps.splice(0, count)) {
        const step = stepAt(BigInt(ours.running.store.revision));
        for (const one of both) await step.ask(one);
      }
    };
    await change(100);
    const [theirs, own] = [new Reader(etcd), new Reader(ours)];
    for (const createRequest of fc.sample(watches, { numRuns: 30, seed })) {
      const request = { requestUnion: { case: "createRequest", value: createRequest } } as const;
      for (const [at, { stream, told }] of [theirs, own].entries()) {
        const before = told.length;
        stream.send(request);
        await expect.poll(() => told.length, { message: `watch of ${at}` }).toBeGreaterThan(before);
      }
      await change(5);
    }
    await change(50);
    await ours.running.clock.advance(100);
    await expect.poll(() => theirs.story, { message: `SEED=${seed}` }).toEqual(own.story);
    // Check that no further events arrive.
    await ours.running.clock.advance(100);
    expect(theirs.story).toEqual(own.story);
  },
);

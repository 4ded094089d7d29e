// @group interop
import * as fc from "fast-check";
import { expect, it, vi } from "vitest";
import {
  KV,
  Watch,
  type WatchCreateRequest_FilterType,
  type WatchCreateRequestSchema,
  type WatchResponse,
} from "../../src/wire/proto/etcd.ts";
import type { MessageInitShape } from "../../src/wire/proto/index.ts";
import { Bed, type EtcdLike, type Stream } from "./bed.ts";
import { plain } from "./comparable.ts";
import { EtcdProcess, hasReference } from "./etcd-process.ts";
import { changes } from "./requests.ts";

const bytes = (text: string): Uint8Array => Buffer.from(text, "latin1");

const watches = fc.record({
  key: fc.constantFrom("", "a", "ab", "b", "c", "d").map(bytes),
  rangeEnd: fc.constantFrom("", "\0", "b", "c").map(bytes),
  startRevision: fc.constantFrom(0n, 0n, 1n, 2n, 20n, 60n, 400n, -1n),
  filters: fc.uniqueArray(fc.constantFrom<WatchCreateRequest_FilterType>(0, 1, 7 as never)),
  prevKv: fc.boolean(),
  watchId: fc.constantFrom(0n, 0n, 0n, 0n, 3n, 40n, -5n, 2n ** 62n + 1n),
});

/** A client that records the responses of many watches on one stream. */
class Reader {
  readonly told: WatchResponse[] = [];
  readonly stream: Stream<(typeof Watch.method.watch)["input"]>;

  constructor(etcd: EtcdLike) {
    this.stream = etcd.open(Watch.method.watch, (answer) => this.told.push(answer));
  }

  /** Resolves once the server has created or refused the watch. */
  async create(value: MessageInitShape<typeof WatchCreateRequestSchema>): Promise<void> {
    const count = (): number => this.told.filter(({ created }) => created).length;
    const before = count();
    this.stream.send({ requestUnion: { case: "createRequest", value } });
    await expect.poll(count, { interval: 2 }).toBeGreaterThan(before);
  }

  /** Each watch's creation, events and cancellation, regardless of batching. */
  get story(): unknown {
    const stories: Record<string, unknown[]> = {};
    for (const { watchId, events, header, fragment: _, ...control } of this.told) {
      stories[`${watchId}`] ??= [];
      const story = stories[`${watchId}`]!;
      if (control.created || control.canceled) story.push(plain(control));
      if (control.created) story.push(header?.revision);
      story.push(...events.map(plain));
    }
    return stories;
  }
}

/**
 * Resolves once etcd has replayed the history to all of its watches, including those that find no
 * events in it. etcd serves them together every 100 ms, so it is enough to wait for a newer one.
 */
async function caughtUp(etcd: EtcdLike): Promise<void> {
  const reader = new Reader(etcd);
  await reader.create({ key: bytes("\0"), rangeEnd: bytes("\0"), startRevision: 1n });
  const hasEvents = () => reader.told.some(({ events }) => events.length > 0);
  await expect.poll(hasEvents, { timeout: 15_000 }).toBe(true);
}

it.runIf(hasReference)(
  "sends each watch the same events as etcd does, in the same order (needs npm run etcd-reference)",
  async () => {
    await using etcd = await EtcdProcess.startReference();
    const ours = await Bed.start();
    const both = [etcd, ours];
    const steps = await fc.sample(changes, { numRuns: 300 });
    const wanted = await fc.sample(watches, { numRuns: 35 });
    const change = async (count: number): Promise<void> => {
      for (const stepAt of steps.splice(0, count)) {
        const step = stepAt(BigInt(ours.running.store.revision));
        for (const one of both) await step.ask(one);
      }
    };
    await change(100);
    const [theirs, own] = [new Reader(etcd), new Reader(ours)];
    const create = async (count: number): Promise<void> => {
      for (const value of wanted.splice(0, count)) {
        for (const reader of [theirs, own]) await reader.create(value);
        await change(5);
      }
    };
    const compare = async (): Promise<void> => {
      const stories = async () => {
        await ours.running.clock.advance(100);
        expect(own.story).toEqual(theirs.story);
      };
      await vi.waitFor(stories, { timeout: 15_000 });
    };
    await create(20);
    // Cancel and compact only after all watches have caught up, so that no event depends on timing.
    await compare();
    await caughtUp(etcd);
    for (const watchId of [0n, 2n, 3n, 3n, 999n]) {
      const request = { requestUnion: { case: "cancelRequest", value: { watchId } } } as const;
      for (const { stream } of [theirs, own]) stream.send(request);
    }
    await compare();
    for (const one of both) await one.ask(KV.method.compact, { revision: 20n, physical: true });
    await create(15);
    await change(25);
    await compare();
  },
);

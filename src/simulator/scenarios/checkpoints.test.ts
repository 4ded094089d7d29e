// @group long
import { describe, expect, it } from "vitest";
import { Slab } from "../../wire/codec/slab.ts";
import { encodeKvWrite } from "../../wire/codec/write-marks.ts";
import { expectUnusedFilesDeleted, findMiscountedFile } from "../checkers/stored-pages.ts";
import type { SimulatedNode } from "../cluster/simulated-node.ts";
import { ambushPageTask } from "../swarm/page-ambush.ts";
import type { PageTask, Plan } from "../swarm/plan.ts";
import { quietPlan, Script, snapshotPlan, type TrackedCall } from "../testing/script.ts";

/** Deep trees, values beside their leaves, and a cache of eight pages. */
const pages = { pageBytes: [256], inlineBytesMax: [16], cachePages: [8] };
const pagedPlan = { ...snapshotPlan, pages } satisfies Partial<Plan>;
const lonePlan = { ...pagedPlan, voters: 1 };

const count = (script: Script, name: string) => script.cluster.coverage.counts.get(name) ?? 0;
const hasEnded = ({ status }: TrackedCall) => status !== "pending";
const bytesOf = (text: string) => new TextEncoder().encode(text);

/** Writes to a lone node, and knows which values its keys may have. */
class Ledger {
  readonly #script: Script;
  readonly #allowed = new Map<string, (string | undefined)[]>();
  #writes = 0;

  constructor(script: Script) {
    this.#script = script;
  }

  /** Writes until `done` returns true. */
  async write(node: SimulatedNode, done: () => boolean): Promise<void> {
    for (let left = 300; !done(); left--) {
      expect(left, "writes left").toBeGreaterThan(0);
      // Small values that stay, between large ones that do not, leave sparse files.
      const stays = this.#writes % 2 === 0;
      const key = stays ? `key ${this.#writes}` : "overwritten";
      const value = `${++this.#writes} `.padEnd(stays ? 20 : 1_000, "filler ");
      const call = this.#script.put(node, key, value);
      await this.#script.until("a write", () => hasEnded(call) || node.process === undefined);
      const before = call.status === "ok" ? [] : (this.#allowed.get(key) ?? [undefined]);
      this.#allowed.set(key, [...before, value]);
      // Compacting the history frees the old values.
      if (this.#writes % 4 === 0) compactHistory(this.#script, node);
    }
  }

  writeSome(node: SimulatedNode, writes: number): Promise<void> {
    const end = this.#writes + writes;
    return this.write(node, () => this.#writes === end);
  }

  /** Starts the stopped node, and expects every acknowledged write and exact counts of its files. */
  async recover(node: SimulatedNode): Promise<void> {
    node.start();
    await this.#script.leader();
    const { store } = node.kv!;
    for (const [key, allowed] of this.#allowed) {
      const value = store.get(bytesOf(key));
      expect(allowed).toContain(value && new TextDecoder().decode(value));
    }
    expect(this.#script.cluster.world.aside(() => findMiscountedFile(store))).toBeUndefined();
  }
}

function compactHistory(script: Script, node: SimulatedNode): void {
  if (node.kv !== undefined) script.compact(node, node.kv.store.revision);
}

async function complete(script: Script, call: Promise<unknown>): Promise<void> {
  const tracked = script.track(() => call.then(() => undefined));
  await script.until("a call", () => hasEnded(tracked));
  expect(tracked.status).toBe("ok");
}

function cutPowerAt(node: SimulatedNode, task: PageTask, operation: number): void {
  ambushPageTask(node, { task, operation }, () => node.crash("power"));
}

describe("a node with page files", () => {
  it.each([
    { task: "checkpoint", operations: 16 },
    { task: "cleaning", operations: 16 },
  ] as const)("survives a power cut at each disk operation of a $task", async (cuts) => {
    const script = await Script.startCalm(lonePlan);
    const node = await script.leader();
    const ledger = new Ledger(script);
    await ledger.writeSome(node, 24);
    for (let operation = 1; operation <= cuts.operations; operation++) {
      cutPowerAt(node, cuts.task, operation);
      await ledger.write(node, () => node.process === undefined);
      await ledger.recover(node);
    }
    expect(count(script, "checkpoint restored at start")).toBe(cuts.operations);
    expect(count(script, "log purged")).toBeGreaterThan(0);
  });

  it("survives a power cut at each disk operation of a conversion", async () => {
    const formats = new Set<string>();
    for (let operation = 1, isCut = true; isCut; operation++) {
      const upgrade = { firstOldChance: 1, laterOldChance: 0 };
      const script = await Script.startCalm({ ...lonePlan, seed: operation, pages: { upgrade } });
      const node = await script.leader();
      const ledger = new Ledger(script);
      await ledger.writeSome(node, 6);
      expect(node.pages).toBeUndefined();
      node.crash("process");
      cutPowerAt(node, "conversion", operation);
      node.start();
      const isConverted = () => count(script, "directory converted") > 0;
      await script.until("the conversion", () => node.process === undefined || isConverted());
      isCut = node.process === undefined;
      node.disk.heal();
      node.crash("power");
      await ledger.recover(node);
      formats.add(count(script, "checkpoint restored at start") > 0 ? "new" : "old");
    }
    expect([...formats]).toEqual(["old", "new"]);
  });

  it("writes a snapshot for a follower when it has only checkpoints", async () => {
    const script = await Script.startCalm(pagedPlan);
    const leader = await script.leader();
    const [behind] = script.others(leader) as [SimulatedNode];
    behind.crash("process");
    const { last } = script.status(leader);
    await script.fill(leader, 80);
    await script.until("a purge", () => script.status(leader).base.index > last.index);
    expect(leader.driver?.metrics().snapshotsMade).toBe(0);
    behind.start();
    const { index } = script.status(leader).last;
    await script.until("a checkpoint of it", () => (behind.pages?.durable?.index ?? 0) >= index);
    expect(leader.driver?.metrics().snapshotsMade).toBe(1);
    expect(count(script, "pages spilled while loading a snapshot")).toBeGreaterThan(0);
    behind.crash("power");
    await script.end();
  });

  it("keeps its log and its changes while the disk is too full for a checkpoint", async () => {
    const script = await Script.startCalm(lonePlan);
    const node = await script.leader();
    const ledger = new Ledger(script);
    await ledger.writeSome(node, 24);
    // Let the last checkpoint end, so that the next one fails at its page file.
    await script.advance(100);
    node.disk.limitRoom(0);
    await ledger.write(node, () => node.driver!.counters.checkpointsFailed > 0);
    const { lastApplied } = node.kv!.store;
    expect(node.pages?.durable?.index).toBeLessThan(lastApplied);
    node.disk.heal();
    await script.until("a checkpoint", () => node.pages!.durable!.index >= lastApplied);
    node.crash("power");
    await ledger.recover(node);
  });

  it("deletes cleaned files only once a held view and a snapshot have ended", async () => {
    const script = await Script.startCalm(lonePlan);
    const node = await script.leader();
    const ledger = new Ledger(script);
    await ledger.writeSome(node, 24);
    const { store } = node.kv!;
    const view = store.view();
    const hash = view.stateHash();
    const release = view.hold();
    const cleanTwice = async () => {
      const { counters } = node.driver!;
      const before = counters.pageCleanings;
      await ledger.write(node, () => counters.pageCleanings >= before + 2);
      await script.advance(10_000);
    };
    await cleanTwice();
    const snapshot = store.snapshot();
    await cleanTwice();
    expect(view.stateHash()).toBe(hash);
    expect(snapshot.next(1 << 20).length).toBeGreaterThan(12);
    // The directory needs the files of the state, and one root.
    const countUnused = () =>
      node.disk.pages.paths.length - store.paged.forest.space.files.size - 1;
    expect(countUnused()).toBeGreaterThan(0);
    release();
    snapshot.release();
    await script.until("the files to be deleted", () => countUnused() === 0);
  });

  it("deletes the files of a snapshot for a silent follower, and later sends it a new one", async () => {
    const raft = { ...quietPlan.raft, electionTimeoutMs: 2_000, heartbeatIntervalMs: 500 };
    const script = await Script.startCalm({ ...pagedPlan, raft });
    const leader = await script.leader();
    const [silent] = script.others(leader) as [SimulatedNode];
    const driver = leader.driver!;
    const ledger = new Ledger(script);
    const resume = script.gate.drop(({ message }) => message.kind === "installSnapshot");
    silent.crash("process");
    const { last } = script.status(leader);
    await ledger.write(leader, () => script.status(leader).base.index > last.index);
    silent.start();
    await script.until("a transfer", () => driver.metrics().snapshotsSending === 1);
    const before = driver.counters.pageCleanings;
    await ledger.write(leader, () => driver.counters.pageCleanings >= before + 2);
    await script.advance(10_000);
    await expectUnusedFilesDeleted(script.cluster, [leader])();
    expect(script.cluster.witness.violation).toBeUndefined();
    expect(driver.counters.snapshotsCanceled).toBe(1);
    resume();
    const { index } = script.status(leader).last;
    await script.until("the follower", () => silent.kv!.store.lastApplied >= index, 90_000);
    await script.end();
  });

  it("frees the pages of a long history that was compacted just before", async () => {
    const script = await Script.startCalm({ voters: 1 });
    const node = await script.leader();
    const kv = node.kv!;
    for (let round = 0; round < 600; round++) {
      const success = Array.from({ length: 100 }, (_, at) => {
        const [key, value] = [bytesOf(`k${at}`), bytesOf(`${round}/${at}`)];
        return { kind: "put", key, value, lease: 0, ttlMs: 0 } as const;
      });
      const txn = { kind: "txn", compares: [], success, failure: [] } as const;
      await complete(script, kv.write(encodeKvWrite(new Slab(), txn)));
    }
    await complete(script, kv.driver.releaseSpace());
    expect(kv.store.paged.counts.fileBytes).toBeGreaterThan(500_000);
    const compaction = encodeKvWrite(new Slab(), { kind: "compact", revision: kv.store.revision });
    const freed = kv.write(compaction).then(async () => {
      await kv.driver.releaseSpace();
      expect(kv.store.paged.counts.fileBytes).toBeLessThan(50_000);
    });
    await complete(script, freed);
  });

  it("replays a large revision whose values have moved since a stalled watch received it", async () => {
    const script = await Script.startCalm({ voters: 1, pages: { inlineBytesMax: [16] } });
    const node = await script.leader();
    const kv = node.kv!;
    // More than `watchSliceEvents`.
    const puts = Array.from({ length: 2_001 }, (_, at) =>
      script.put(node, `k${at}`, `${at} `.padEnd(20, "v")),
    );
    await script.until("the writes", () => puts.every(hasEnded));
    await complete(script, kv.driver.releaseSpace());
    const [oldFile] = node.disk.pages.paths;
    const range = { key: bytesOf("k"), rangeEnd: bytesOf("l") };
    const stalled = kv.watch(range);
    const command = encodeKvWrite(new Slab(), { kind: "deleteRange", ...range });
    await complete(script, kv.write(command));
    const startRevision = kv.store.revision;
    compactHistory(script, node);
    await script.advance(100);
    await complete(script, kv.driver.releaseSpace());
    await script.until("the cleaning", () => !node.disk.pages.paths.includes(oldFile!));
    const specs = [range, { key: bytesOf("k7"), rangeEnd: undefined }];
    const watches = specs.map((spec) => kv.watch({ ...spec, startRevision, prevKv: true }));
    await script.advance(100);
    expect([stalled, ...watches].map((watch) => watch.take())).toMatchObject(
      [2_001, 2_001, 1].map((length) => ({ events: { length } })),
    );
  });

  it.each([
    { fault: "failed page read stopped a node", strike: failRead, voters: 1 },
    // A lone node would keep running.
    { fault: "damaged page stopped a node", strike: damageAllPages, voters: 3 },
  ])("ends a watch that is catching up when a $fault", async ({ fault, strike, voters }) => {
    const script = await Script.startCalm({ ...pagedPlan, voters });
    const node = await script.leader();
    await script.fill(node, 40);
    await script.advance(100);
    const watch = node.kv!.watch({ key: bytesOf("x0"), rangeEnd: undefined, startRevision: 1 });
    strike(node);
    const read = script.track(async () => JSON.stringify(await watch.next()));
    await script.until("the node to stop", () => node.process === undefined);
    expect(read.status).toBe("STORAGE_IO_ERROR rejected");
    expect(count(script, fault)).toBe(1);
  });
});

function failRead(node: SimulatedNode): void {
  node.disk.failNext("pageRead");
}

function damageAllPages(node: SimulatedNode): void {
  for (let flips = 0; flips < 500; flips++) node.damagePages("pages");
}

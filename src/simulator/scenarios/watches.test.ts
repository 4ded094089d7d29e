import { describe, expect, it } from "vitest";
import { isEngineError } from "../../base/errors.ts";
import type { RemoteClient, WatchOptions } from "../../client/index.ts";
import { Script, snapshotPlan } from "../testing/script.ts";
import { toName } from "../workload/call.ts";

interface WatchLog {
  /** Formatted as `REVISION KEY`, with a minus before a deleted key. */
  readonly events: string[];
  revision: number;
  ended: string | undefined;
}

function recordWatch(client: RemoteClient, options: WatchOptions): WatchLog {
  const heard: WatchLog = { events: [], revision: 0, ended: undefined };
  const watch = client.watch({ prefix: "x" }, options);
  (async () => {
    for await (const { events, revision } of watch) {
      for (const event of events) {
        const key = toName(event.kind === "put" ? event.record.key : event.key);
        heard.events.push(`${event.revision} ${event.kind === "put" ? "" : "-"}${key}`);
      }
      heard.revision = revision;
    }
  })().catch((error: unknown) => {
    heard.ended = isEngineError(error) ? error.code : String(error);
  });
  return heard;
}

/** The reference model's events for the watched prefix, starting at revision `from`. */
function truth(script: Script, from: number): string[] {
  return script.cluster.equalStores.twin.events
    .filter(({ revision, key }) => revision >= from && key.startsWith("x"))
    .map(({ revision, key, record }) => `${revision} ${record === undefined ? "-" : ""}${key}`);
}

describe("a watch under faults", () => {
  it("delivers all events from a past revision across compaction, a snapshot and a new leader", async () => {
    const script = await Script.startCalm(snapshotPlan);
    const leader = await script.leader();
    await script.fill(leader, 100);
    const behind = script.others(leader)[0]!;
    const heard = recordWatch(script.client(), { fromRevision: 20 });
    await script.until("the past events", () => heard.revision >= 90);
    // This node misses so much that it needs a snapshot.
    script.separate([behind], script.others(behind));
    await script.fill(leader, 200);
    const compacted = script.track(async () => {
      await script.client().compact(250);
      return undefined;
    });
    await script.until("the compaction", () => compacted.status === "ok");
    script.cluster.network.heal();
    leader.crash("process");
    const next = await script.leader(script.others(leader));
    await script.fill(next, 50);
    leader.start();
    await script.until(
      "the remaining events",
      () => heard.events.length >= truth(script, 20).length,
    );
    expect(heard.ended).toBeUndefined();
    expect(heard.events).toEqual(truth(script, 20));
    await script.end();
  });

  it("handles start revisions before, at and after the compaction revision, and in the future", async () => {
    const script = await Script.startCalm();
    const leader = await script.leader();
    await script.fill(leader, 30);
    const removed = script.track(async () => String(await script.client().delete("x5")));
    await script.until("the delete", () => removed.status === "ok");
    const { revision } = leader.kv!.store;
    const compacted = script.track(async () => {
      await script.client().compact(20);
      return undefined;
    });
    await script.until("the compaction", () => compacted.status === "ok");
    // Wait for all nodes to apply the compaction, or one could still serve the old revision.
    await script.advance(200);
    const [before, at, onDelete, ahead] = [19, 20, revision, revision + 3].map((fromRevision) => {
      return recordWatch(script.client(), { fromRevision });
    });
    await script.until("the refusal", () => before!.ended !== undefined);
    expect(before).toMatchObject({ events: [], ended: "COMPACTED" });
    await script.fill(leader, 5);
    const heard = [at, onDelete, ahead].map((one) => one!.events);
    const due = () => [20, revision, revision + 3].map((from) => truth(script, from));
    await script.until("all", () => heard.flat().length === due().flat().length);
    expect(onDelete!.events[0]).toBe(`${revision} -x5`);
    expect(heard).toEqual(due());
    await script.end();
  });

  it("delivers nothing early and skips nothing on a lagging node", async () => {
    const script = await Script.startCalm();
    const leader = await script.leader();
    await script.fill(leader, 10);
    // Isolate the node, but too briefly for the watch to fail for lack of a leader.
    const lagging = script.others(leader)[0]!;
    script.deafen(lagging);
    await script.fill(leader, 10);
    const { revision } = leader.kv!.store;
    const client = script.client();
    const heard = [1, revision].map((fromRevision) => recordWatch(client, { fromRevision }));
    await script.advance(2_000);
    script.cluster.network.heal();
    await script.fill(leader, 5);
    await script.until("all", () => heard.every((one) => one.revision >= revision + 5));
    expect(heard.map(({ events }) => events)).toEqual([truth(script, 1), truth(script, revision)]);
    await script.end();
  });
});

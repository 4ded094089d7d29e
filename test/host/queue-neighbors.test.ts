import { describe, expect, it, vi } from "vitest";
import { discover, map, register, tryLock, withLock } from "../../src/coordination/index.ts";
import { EmbeddedEngine } from "../../src/index.ts";
import { queue } from "../../src/jobs/index.ts";

const patience = { timeout: 20_000, interval: 10 };

describe("a queue that shares its store", () => {
  it("is refused new jobs by a full store, and drains it while locks still work", async () => {
    await using engine = await EmbeddedEngine.startInMemory({ storeBytesMax: 4 * 1024 * 1024 });
    const client = engine.client();
    const jobs = queue<string>(client, "mails");
    await jobs.configure({ keep: { completed: { count: 0 } } });
    await jobs.add("", { id: "bad", attempts: 2, backoff: { firstMs: 1, maxMs: 1 } });
    let added = 0;
    const fill = async (): Promise<void> => {
      for (; added < 1_000; added++) await jobs.add("x".repeat(20_000));
    };
    await expect(fill()).rejects.toMatchObject({ code: "DISK_FULL", outcome: "rejected" });
    await expect(jobs.add("")).rejects.toMatchObject({ code: "DISK_FULL" });
    expect((await jobs.counts()).waiting).toBe(added + 1);
    expect(await withLock(client, "a", () => "held")).toBe("held");

    const handler = ({ id }: { readonly id: string }): void => {
      if (id === "bad") throw new Error("\u0001".repeat(100_000));
    };
    await using _ = jobs.work(handler, { concurrency: 1, onError: () => undefined });
    await expect
      .poll(() => jobs.counts(), patience)
      .toMatchObject({ waiting: 0, active: 0, delayed: 0, completed: 0, failed: 1 });
    expect((await jobs.get("bad"))?.error?.name).toBe("Error");
    // The removed payloads take up memory until the history that holds them is compacted.
    await expect.poll(() => jobs.add(""), patience).toMatchObject({ added: true });
  });

  it("does not disturb locks, maps and discovery by compacting the history", async () => {
    await using engine = await EmbeddedEngine.startInMemory({ historyEventsMax: 50 });
    const client = engine.client();
    await using flags = map<number>(client, "flags");
    await using services = discover<number>(client, "api");
    await Promise.all([flags.ready(), services.ready()]);
    const jobs = queue(client, "busy");
    await using _worker = jobs.work(() => undefined, { concurrency: 8 });
    const isCompacted = (revision: number) =>
      client.range("a", { revision }).then(
        () => false,
        (error) => (error.code === "COMPACTED" ? true : Promise.reject(error)),
      );

    for (const round of [1, 2, 3]) {
      const held = await tryLock(client, "a");
      const waiter = withLock(client, "a", () => round);
      await using _ = await register(client, "api", `api-${round}`, round);
      await flags.set("round", round);
      const { revision } = await client.put("a", "");
      await vi.waitUntil(async () => {
        await jobs.addMany(Array.from({ length: 20 }, () => ({ data: round })));
        return await isCompacted(revision);
      }, patience);
      expect(held?.signal.aborted).toBe(false);
      await held?.release();
      expect(await waiter).toBe(round);
      const seen = () => [flags.get("round"), services.get(`api-${round}`), services.size];
      await expect.poll(seen, patience).toEqual([round, round, 1]);
    }
    await expect.poll(() => jobs.counts(), patience).toMatchObject({ waiting: 0, active: 0 });
  });
});

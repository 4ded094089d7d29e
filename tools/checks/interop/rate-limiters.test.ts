// @group interop
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ThrottlerStorageService } from "@nestjs/throttler";
import { describe, expect, it, onTestFinished } from "vitest";
import { throttlerStorage } from "../../../src/adapters/nestjs-throttler/index.ts";
import { EmbeddedEngine } from "../../../src/index.ts";
import { fakeDate, minuteMs } from "../../../test/adapters/differential.ts";
import { CalledProcess } from "../../harness/index.ts";
import type { Limiters } from "./rate-limiters-main.mjs";

describe("throttlerStorage", () => {
  // NestJS's own storage lets each hit expire by itself, so the two agree only on whole windows.
  it.each([0, minuteMs / 2, minuteMs, 5 * minuteMs])(
    "decides like the storage of NestJS, with a block of %i ms",
    async (blockMs) => {
      const advance = fakeDate();
      await using engine = await EmbeddedEngine.startInMemory();
      const theirs = new ThrottlerStorageService();
      onTestFinished(() => theirs.onApplicationShutdown());
      const storages = [throttlerStorage(engine.client()), theirs];
      for (const pauseMs of [0, 0, minuteMs, 0, 0, 0, 0, 20_000, minuteMs, 0, 5 * minuteMs, 0]) {
        advance(pauseMs);
        const [our, their] = await Promise.all(
          storages.map((storage) => storage.increment("k", minuteMs, 3, blockMs, "default")),
        );
        // The guard puts these into its response.
        const used = their!.isBlocked ? ["timeToBlockExpire"] : ["totalHits", "timeToExpire"];
        for (const field of ["isBlocked", ...used]) expect(our![field], field).toBe(their![field]);
      }
    },
  );
});

it("keeps one limit across three processes, and after the host is killed", async () => {
  const folder = mkdtempSync(join(tmpdir(), "rate-limiters-"));
  const script = join(import.meta.dirname, "rate-limiters-main.mjs");
  const start = () => new CalledProcess<Limiters>({ script, args: [folder] });
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  await using host = start();
  await host.call("hit", 1);
  await using second = start();
  await using third = start();
  const bursts = await Promise.all([host, second, third].map((one) => one.call("hit", 10)));
  await host.kill();
  bursts.push(...(await Promise.all([second, third].map((one) => one.call("hit", 20)))));
  for (const limiter of ["throttler", "flexible"] as const) {
    const allowed = bursts.flatMap((burst) => burst[limiter]).filter((count) => count !== null);
    expect(allowed.sort((a, b) => a - b)).toEqual(Array.from({ length: 49 }, (_, at) => at + 2));
  }
}, 120_000);

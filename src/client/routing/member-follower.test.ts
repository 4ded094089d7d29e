import { describe, expect, it } from "vitest";
import { MemberFollower } from "./member-follower.ts";

const minuteMs = 60_000;

/** Starts a follower on a clock of its own, and lets it make its first refresh. */
async function startFollower() {
  const cluster = { connected: ["a", "b", "c"], isUp: true, report: (): void => undefined };
  let timer: { readonly atMs: number; readonly run: () => void } | undefined;
  let nowMs = 0;
  let refreshes = 0;
  let during = (): void => undefined;
  const follower = new MemberFollower({
    ports: {
      setTimer: (delayMs, run) => {
        timer = { atMs: nowMs + delayMs, run };
        return {
          cancel: () => {
            timer = undefined;
          },
        };
      },
      onMembersChanged: (listener) => {
        cluster.report = listener;
      },
    },
    random: { next: () => 0.5 },
    connected: () => cluster.connected,
    refresh: async () => {
      refreshes += 1;
      during();
      during = () => undefined;
      return cluster.isUp;
    },
  });
  /** Advances the time, and returns the number of refreshes in it. */
  const refreshesIn = async (ms: number): Promise<number> => {
    const [before, endMs] = [refreshes, nowMs + ms];
    while (timer !== undefined && timer.atMs <= endMs) {
      const { atMs, run } = timer;
      [nowMs, timer] = [atMs, undefined];
      run();
      await new Promise(setImmediate);
    }
    nowMs = endMs;
    return refreshes - before;
  };
  const duringRefresh = (event: () => void): void => {
    during = event;
  };
  follower.start();
  expect(await refreshesIn(15_000)).toBe(1);
  return { follower, cluster, refreshesIn, duringRefresh };
}

describe("MemberFollower", () => {
  it("refreshes only every ten minutes while nothing changes", async () => {
    const { refreshesIn } = await startFollower();
    expect(await refreshesIn(60 * minuteMs)).toBe(6);
  });

  it("refreshes once when several nodes report a change", async () => {
    const { cluster, refreshesIn } = await startFollower();
    for (const _ of cluster.connected) cluster.report();
    expect([await refreshesIn(500), await refreshesIn(minuteMs)]).toEqual([1, 0]);
  });

  it("refreshes again if a change is reported during a refresh", async () => {
    const { cluster, refreshesIn, duringRefresh } = await startFollower();
    duringRefresh(cluster.report);
    cluster.report();
    expect(await refreshesIn(1_000)).toBe(2);
  });

  it("refreshes once when a connection is lost, however long that member stays down", async () => {
    const { cluster, refreshesIn } = await startFollower();
    cluster.connected = ["a", "b"];
    expect([await refreshesIn(15_000), await refreshesIn(9 * minuteMs)]).toEqual([1, 0]);
  });

  it("retries with backoff while the cluster is down", async () => {
    const { cluster, refreshesIn } = await startFollower();
    cluster.isUp = false;
    cluster.report();
    expect(await refreshesIn(5_000)).toBe(3);
    await refreshesIn(10 * minuteMs);
    expect(await refreshesIn(9 * minuteMs)).toBe(6);
  });

  it("stops when it is closed, even during a refresh", async () => {
    const { follower, cluster, refreshesIn, duringRefresh } = await startFollower();
    duringRefresh(() => follower.close());
    cluster.report();
    expect(await refreshesIn(500)).toBe(1);
    cluster.report();
    expect(await refreshesIn(60 * minuteMs)).toBe(0);
  });
});

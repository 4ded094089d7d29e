// @group processes
import { describe, expect, it } from "vitest";
import { Changes } from "../../src/client/api/changes.ts";
import { ScriptedLeaders } from "../../src/host/testing/leader-source.ts";
import { readyEngine } from "./engine-in.ts";

describe("Changes", () => {
  it("yields the current leader first, and only the latest leader to a slow reader", async () => {
    const leaders = new ScriptedLeaders();
    const changes = new Changes(leaders);
    expect(await changes.next()).toEqual({ done: false, value: undefined });
    leaders.set(1);
    leaders.set(undefined);
    leaders.set(3);
    expect((await changes.next()).value).toMatchObject({ leaderId: 3 });
    const next = changes.next();
    leaders.set(4);
    expect((await next).value).toMatchObject({ leaderId: 4 });
  });

  it.each(["break", "throw"])("unsubscribes after a %s in the loop", async (how) => {
    const leaders = new ScriptedLeaders();
    const loop = async () => {
      for await (const _ of new Changes(leaders)) {
        expect(leaders.listeners.size).toBe(1);
        if (how === "break") break;
        throw new Error("out");
      }
    };
    await loop().catch((error: Error) => expect(error.message).toBe("out"));
    expect(leaders.listeners.size).toBe(0);
  });

  it("wakes a waiting reader when the iterator's return() is called", async () => {
    const leaders = new ScriptedLeaders();
    const changes = new Changes(leaders);
    await changes.next();
    const waiting = changes.next();
    await changes.return();
    expect(await waiting).toEqual({ done: true, value: undefined });
  });

  it("ends when the engine stops", async () => {
    const engine = await readyEngine();
    const seen: (number | undefined)[] = [];
    const reading = (async () => {
      for await (const leader of engine.leaderChangeNotifier()) seen.push(leader?.leaderId);
    })();
    await new Promise((resolve) => setImmediate(resolve));
    await engine.close();
    await reading;
    expect(seen).toEqual([1]);
  });

  it("rejects a second consumer", async () => {
    const leaders = new ScriptedLeaders();
    const changes = new Changes(leaders);
    changes[Symbol.asyncIterator]();
    expect(() => changes[Symbol.asyncIterator]()).toThrow(/one consumer/);
    await changes.next();
    void changes.next();
    await expect(changes.next()).rejects.toThrow(/one consumer/);
  });
});

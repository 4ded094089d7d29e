import { describe, expect, it } from "vitest";
import { nodeId } from "../../base/ids.ts";
import { type KnownNode, LeaderCache } from "./leader-cache.ts";

const [a, b, c] = ["a:1", "b:1", "c:1"].map((address, at) => ({ id: nodeId(at + 1), address })) as [
  KnownNode,
  KnownNode,
  KnownNode,
];

describe("LeaderCache", () => {
  it("starts with a random seed address until it learns the members", () => {
    expect(new LeaderCache(["a:1", "b:1"], 0).pick("leader")).toBe("a:1");
    expect(new LeaderCache(["a:1", "b:1"], 0.99).pick("any")).toBe("b:1");
  });

  it("routes calls that need the leader to the leader, and all other calls to one fixed node", () => {
    const cache = new LeaderCache(["a:1"], 0);
    cache.learn([a, b, c], b);
    expect(cache.pick("leader")).toBe("b:1");
    expect([cache.pick("any"), cache.pick("any")]).toEqual(["a:1", "a:1"]);
  });

  it("follows a leader hint to an unknown node", () => {
    const cache = new LeaderCache(["a:1"], 0);
    cache.refused("a:1", { leaderId: nodeId(9), address: "z:9" });
    expect(cache.pick("leader")).toBe("z:9");
  });

  it.each([
    { name: "no hint", hint: undefined },
    { name: "a hint without an address", hint: { leaderId: nodeId(2), address: "" } },
    { name: "a hint that points to the same node", hint: { leaderId: nodeId(1), address: "a:1" } },
  ])("tries another node after NOT_LEADER with $name", ({ hint }) => {
    const cache = new LeaderCache(["a:1", "b:1"], 0);
    cache.learn([a, b], a);
    cache.refused("a:1", hint);
    expect(cache.pick("leader")).toBe("b:1");
  });

  it("forgets a failed leader and cycles through all addresses", () => {
    const cache = new LeaderCache(["a:1", "x:1"], 0);
    cache.learn([a, b, c], b);
    cache.failed("b:1");
    const asked = new Set<string>();
    for (let tries = 0; tries < 4; tries += 1) {
      const address = cache.pick("leader");
      asked.add(address);
      cache.failed(address);
    }
    expect([...asked].sort()).toEqual(["a:1", "b:1", "c:1", "x:1"]);
  });

  it("keeps using the same node for eventual reads when a different node fails", () => {
    const cache = new LeaderCache(["a:1"], 0);
    cache.learn([a, b, c], b);
    cache.failed("b:1");
    cache.failed("c:1");
    expect(cache.pick("any")).toBe("a:1");
  });

  it("keeps the known leader when a node reports none", () => {
    const cache = new LeaderCache(["a:1"], 0);
    cache.learn([a, b], b);
    cache.learn([a, b], undefined);
    expect(cache.pick("leader")).toBe("b:1");
  });

  it("ignores members without an address", () => {
    const cache = new LeaderCache(["a:1"], 0);
    cache.learn([a, { id: nodeId(7), address: "" }], undefined);
    expect(cache.addresses).toEqual(["a:1"]);
  });

  describe("when members have moved", () => {
    const [moved, further] = ["new:1", "newer:1"].map((address) => ({ id: a.id, address })) as [
      KnownNode,
      KnownNode,
    ];
    const allConnected = (): boolean => true;
    const noneConnected = (): boolean => false;

    it("keeps one previous address per member while that address is still connected", () => {
      const cache = new LeaderCache(["seed:1"], 0);
      cache.learn([a, b], b);
      cache.learn([moved, b], b, allConnected);
      expect(cache.addresses).toEqual(["new:1", "b:1", "seed:1", "a:1"]);
      expect(cache.isFullyConnected((address) => address !== "a:1")).toBe(false);
      cache.learn([further, b], b, allConnected);
      expect(cache.addresses).toEqual(["newer:1", "b:1", "seed:1", "new:1"]);
      cache.learn([further, b], b, noneConnected);
      expect(cache.addresses).toEqual(["newer:1", "b:1", "seed:1"]);
      // The address of a removed member is not kept.
      cache.learn([further], undefined, allConnected);
      cache.failed("b:1");
      expect(cache.addresses).toEqual(["newer:1", "seed:1"]);
    });

    it("keeps using the same node for eventual reads when the member order changes", () => {
      const cache = new LeaderCache(["a:1"], 0);
      cache.learn([a, b, c], c);
      cache.failed("a:1");
      cache.learn([b, c, a], c);
      expect(cache.pick("any")).toBe("b:1");
    });

    it("takes seed addresses from a dynamic source, or the original ones while the source is empty", () => {
      const cache = new LeaderCache(["a:1"], 0);
      let known: string[] = [];
      cache.seedsFrom(() => known);
      expect(cache.pick("any")).toBe("a:1");
      known = ["new:1"];
      expect(cache.pick("any")).toBe("new:1");
    });
  });
});

import { describe, expect, it } from "vitest";
import { nodeId } from "../../../base/ids.ts";
import { bootstrapIdentity, parseInitialCluster } from "./initial-cluster.ts";

const three = { 1: "127.0.0.1:9081", 2: "127.0.0.1:9082", 3: "127.0.0.1:9083" };
const start = (id: number, initialCluster: Record<number, string>, clusterToken?: string) =>
  bootstrapIdentity({
    nodeId: nodeId(id),
    address: "127.0.0.1:9081",
    initialCluster,
    ...(clusterToken === undefined ? {} : { clusterToken }),
  });

describe("bootstrapIdentity", () => {
  it("derives the same cluster id regardless of member order", () => {
    const reordered = Object.fromEntries(Object.entries(three).reverse());
    const ids = [start(1, three), start(2, reordered), start(3, three)].map((i) => i.clusterId);
    expect(new Set(ids).size).toBe(1);
    expect(ids[0]).toMatch(/^[0-9a-f]{32}$/);
  });

  it("generates a new instance id each time, and a different cluster id for each cluster token", () => {
    const one = start(1, three);
    const again = start(1, three);
    expect(one.instanceId).not.toBe(again.instanceId);
    expect(start(1, three, "staging").clusterId).not.toBe(one.clusterId);
  });

  it("makes all initial members voters, ordered by id", () => {
    expect(start(2, three).bootstrap.members).toEqual([
      { id: 1, address: "127.0.0.1:9081", status: "active" },
      { id: 2, address: "127.0.0.1:9082", status: "active" },
      { id: 3, address: "127.0.0.1:9083", status: "active" },
    ]);
  });

  it("starts a single voter with a random cluster id when no cluster is given", () => {
    const make = () => bootstrapIdentity({ nodeId: nodeId(7), address: "10.0.0.1:9081" });
    expect(make().bootstrap.members).toEqual([
      { id: 7, address: "10.0.0.1:9081", status: "active" },
    ]);
    expect(make().clusterId).not.toBe(make().clusterId);
    const named = () => start(1, { 1: "10.0.0.1:9081" }).clusterId;
    expect(named()).not.toBe(named());
  });

  it.each([
    { name: "this node is missing", id: 4, cluster: three, says: "node 4 is not in" },
    {
      name: "two members share an address",
      id: 1,
      cluster: { 1: "a:1", 2: "a:1" },
      says: "address a:1",
    },
    { name: "an id is 0", id: 1, cluster: { 0: "a:1", 1: "b:1" }, says: "node id must be" },
    { name: "there are no members", id: 1, cluster: {}, says: "no members are listed" },
  ])("rejects a cluster in which $name", ({ id, cluster, says }) => {
    expect(() => start(id, cluster)).toThrow(says);
  });
});

describe("parseInitialCluster", () => {
  it("parses ID=HOST:PORT pairs", () => {
    expect(parseInitialCluster("1=127.0.0.1:9081, 2=db-2.internal:9081")).toEqual({
      1: "127.0.0.1:9081",
      2: "db-2.internal:9081",
    });
  });

  it.each([
    { text: "", says: '"" is not ID=HOST:PORT' },
    { text: "1=host", says: '"1=host" is not' },
    { text: "one=host:1", says: '"one=host:1" is not' },
    { text: "1=a:1,1=b:1", says: "node 1 is listed twice" },
  ])("rejects $text", ({ text, says }) => {
    expect(() => parseInitialCluster(text)).toThrow(says);
  });
});

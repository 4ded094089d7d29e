import { describe, expect, it } from "vitest";
import { nodeId } from "../../../base/ids.ts";
import { bootstrapIdentity, parseInitialCluster } from "./initial-cluster.ts";

const expanded = (pattern: string) => parseInitialCluster(pattern);

describe("an initial cluster pattern", () => {
  it("uses the number in each address as the member id", () => {
    expect(expanded("d-engine-{1..3}.d-engine.svc:9081")).toEqual({
      1: "d-engine-1.d-engine.svc:9081",
      2: "d-engine-2.d-engine.svc:9081",
      3: "d-engine-3.d-engine.svc:9081",
    });
    expect(expanded(" 10.0.0.{21..22}:9081 ")).toEqual({
      21: "10.0.0.21:9081",
      22: "10.0.0.22:9081",
    });
    expect(expanded("localhost:908{1..2}")).toEqual({ 1: "localhost:9081", 2: "localhost:9082" });
  });

  it("starts member ids at 1 when the addresses are numbered from 0", () => {
    expect(expanded("pod-{0..2}:1")).toEqual({ 1: "pod-0:1", 2: "pod-1:1", 3: "pod-2:1" });
    expect(expanded("pod-{00..01}:1")).toEqual({ 1: "pod-00:1", 2: "pod-01:1" });
  });

  it("keeps leading zeros", () => {
    expect(expanded("n{08..10}:1")).toEqual({ 8: "n08:1", 9: "n09:1", 10: "n10:1" });
    expect(expanded("n{9..10}:1")).toEqual({ 9: "n9:1", 10: "n10:1" });
  });

  it("derives the same cluster id as the equivalent member list", () => {
    const idOf = (id: number, text: string) =>
      bootstrapIdentity({
        nodeId: nodeId(id),
        address: "",
        initialCluster: parseInitialCluster(text),
      }).clusterId;
    expect(idOf(1, "n{1..3}:1")).toBe(idOf(3, "3=n3:1,1=n1:1,2=n2:1"));
  });

  it.each([
    { text: "node-{1..3}:9081,4=other:9081", says: "cannot be combined with other members" },
    { text: "1=node-{1..3}:9081", says: "cannot be combined with other members" },
    { text: "a{1..2}-b{1..2}:9081", says: "must contain exactly one range" },
    { text: "node-{1..3:9081", says: "must contain exactly one range" },
    { text: "node-{1,2,3}:9081", says: "{1,2,3} is not a valid range" },
    { text: "node-{3..1}:9081", says: "the lower number first" },
    { text: "node-{a..c}:9081", says: "is not a valid range" },
    { text: "node-{1..100}:9081", says: "expands to 100 members; the limit is 99" },
    { text: "node-{01..3}:9081", says: "to the same width" },
    { text: "node-{1..3}", says: '"node-1" is not an address' },
    { text: "node-3:9081", says: "quote the pattern so that the shell does not expand its braces" },
  ])("is rejected if it is $text", ({ text, says }) => {
    expect(() => expanded(text)).toThrow(says);
    expect(() => expanded(text)).toThrow(/^bad initial_cluster: /);
  });
});

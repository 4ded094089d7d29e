import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { resolveSettings } from "../settings/options.ts";
import { parseInitialCluster } from "./initial-cluster.ts";
import { ownNodeId, thisHost } from "./own-member.ts";

const idAt = (
  host: string,
  initialCluster: string | Record<number, string>,
  addresses: readonly string[] = [],
) => {
  vi.spyOn(thisHost, "name").mockReturnValue(host);
  vi.spyOn(thisHost, "addresses").mockReturnValue(addresses);
  return ownNodeId({ nodeId: "auto", initialCluster });
};

afterEach(() => vi.restoreAllMocks());

describe("ownNodeId", () => {
  const pods = "d-engine-{0..2}.d-engine.prod.svc:9081";

  it.each([
    { host: "d-engine-1", cluster: pods, id: 2 },
    { host: "D-Engine-2", cluster: pods, id: 3 },
    { host: "d-engine-0.d-engine.prod.svc", cluster: pods, id: 1 },
    { host: "d-engine-0.d-engine.prod.svc.cluster.local", cluster: pods, id: 1 },
    { host: "b", cluster: "7=a:1,8=b.example:1", id: 8 },
    { host: "b", cluster: { 7: "a:1", 8: "B.example:1" }, id: 8 },
    { host: "db.b.example", cluster: "1=db.a.example:1,2=db.b.example:1", id: 2 },
  ])("finds the member that matches the host name $host", ({ host, cluster, id }) => {
    expect(idAt(host, cluster)).toBe(id);
  });

  it.each([
    { host: "d-engine-3", cluster: pods, id: 4 },
    { host: "n04.a", cluster: "n{01..03}.a:1", id: 4 },
    { host: "ip-10-0-1-12", cluster: "ip-10-0-1-{7..9}:1", id: 12 },
    { host: "db.rack-4.b", cluster: "db.rack-{1..3}.b:1", id: 4 },
  ])(
    "extends the pattern beyond its range to match the host name $host",
    ({ host, cluster, id }) => {
      expect(idAt(host, cluster)).toBe(id);
      const settings = { nodeId: id, initialCluster: cluster };
      const first = Object.values(parseInitialCluster(cluster));
      expect(resolveSettings(settings).join?.endpoints).toEqual(first);
      expect(resolveSettings({ ...settings, nodeId: id - 3 }).join).toBeUndefined();
    },
  );

  it.each([
    {
      host: "d-engine-0",
      cluster: "d-engine-{1..3}:9081",
      says: 'no member matching the name or an address of this machine, "d-engine-0"',
    },
    { host: "n4", cluster: "n{01..03}:1", says: "no member matching the name" },
    { host: "99999", cluster: "h:908{1..3}", says: "no member matching the name" },
    { host: "d-engine", cluster: pods, says: "2=d-engine-1.d-engine.prod.svc:9081" },
    { host: "db", cluster: "1=db.a:1,2=db.b:1", says: 'matching this machine, "db": 1, 2' },
    { host: "10", cluster: "1=10.0.0.1:1", says: "set node_id to the id of this node" },
  ])("rejects the host name $host unless exactly one member matches", ({ host, cluster, says }) => {
    expect(() => idAt(host, cluster)).toThrow(says);
  });

  it("matches by IP address when members have no host names", () => {
    const mine = ["172.17.0.1", "10.0.0.2", "fe80::1"];
    expect(idAt("db", "10.0.0.{1..3}:9081", mine)).toBe(2);
    expect(idAt("db", "1=10.0.0.1:1,5=[fe80::1]:1", mine)).toBe(5);
    expect(idAt("db", "[FD00:0::000{1..3}]:9081", ["fd00::2"])).toBe(2);
    expect(idAt("db", "10.0.0.{0..1}:9081", mine)).toBe(3);
    expect(() => idAt("db", "172.17.0.{1..3}:1", ["10.0.0.1"])).toThrow(
      "no member matching the name",
    );
    expect(() => idAt("db", "10.0.0.2:908{1..3}", mine)).toThrow('machine, "db": 1, 2, 3; set');
    vi.restoreAllMocks();
    expect(thisHost.addresses()).not.toContain("127.0.0.1");
  });

  it("detects the node id automatically by default only if the cluster is given as a pattern", () => {
    vi.spyOn(thisHost, "name").mockReturnValue("b");
    expect(ownNodeId({ initialCluster: "1=a:1,2=b:1" })).toBe(1);
    expect(ownNodeId({})).toBe(1);
    expect(ownNodeId({ nodeId: 3, initialCluster: "n{1..3}:1" })).toBe(3);
    expect(() => ownNodeId({ nodeId: "auto" })).toThrow("initial_cluster, which is not set");
    vi.mocked(thisHost.name).mockReturnValue("n2");
    expect(ownNodeId({ initialCluster: "n{1..3}:1" })).toBe(2);
    expect(resolveSettings({ initialCluster: "n{1..3}:1" })).toMatchObject({
      nodeId: 2,
      initialCluster: { 1: "n1:1", 2: "n2:1", 3: "n3:1" },
    });
  });

  it("prefers the id stored in the data directory over the one implied by the host name", () => {
    vi.spyOn(thisHost, "name").mockReturnValue("renamed");
    const dataDir = mkdtempSync(join(tmpdir(), "own-member-"));
    onTestFinished(() => rmSync(dataDir, { recursive: true }));
    const find = () => ownNodeId({ initialCluster: "n{1..3}:1", dataDir });
    expect(find).toThrow('"renamed"');
    writeFileSync(join(dataDir, "identity.json"), '{"crc32":"00000000",\n  "nodeId": 3\n}\n');
    expect(find()).toBe(3);
  });
});

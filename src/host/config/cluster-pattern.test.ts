import { afterEach, describe, expect, it, vi } from "vitest";
import { thisHost } from "../../member/server/bootstrap/own-member.ts";
import { resolvePort } from "../node-port.ts";
import { loadConfig } from "./load-config.ts";
import { effectiveSettings, printedToml } from "./print-config.ts";
import { resolveConfig } from "./resolve-config.ts";
import { readToml } from "./toml-file.ts";

const initialCluster = "node-{1..3}.example:9081";

afterEach(() => vi.restoreAllMocks());

describe("an initial_cluster pattern", () => {
  it("derives the node ID and addresses from the host name", () => {
    vi.spyOn(thisHost, "name").mockReturnValue("node-2");
    const environment = { D_ENGINE__CLUSTER__INITIAL_CLUSTER: initialCluster };
    const own = "node-2.example:9081";
    expect(resolvePort(loadConfig({ environment }))).toEqual({
      nodeId: 2,
      listen: "[::]:9081",
      address: own,
      reachedAt: own,
      advertise: own,
    });
  });

  it("does not override explicit settings", () => {
    const given = { initialCluster, nodeId: 3, listen: "127.0.0.1:1", advertise: "b:2" };
    expect(resolvePort(given)).toEqual({
      nodeId: 3,
      listen: "127.0.0.1:1",
      address: "b:2",
      reachedAt: "b:2",
      advertise: "b:2",
    });
  });

  it.each(["127.0.0.1:908{1..3}", "localhost:908{1..3}"])(
    "makes the node listen only on the loopback address for %s",
    (text) => {
      const own = text.replace("{1..3}", "2");
      expect(resolvePort({ initialCluster: text, nodeId: 2 })).toMatchObject({ listen: own });
    },
  );

  it("also covers nodes that are added to the cluster later", () => {
    expect(resolvePort({ initialCluster, nodeId: 12 }).address).toBe("node-12.example:9081");
    const pods = "pod-{00..02}:9081";
    expect(resolvePort({ initialCluster: pods, nodeId: 4 }).address).toBe("pod-03:9081");
  });

  it("can be checked on any machine and is printed unexpanded", () => {
    vi.spyOn(thisHost, "name").mockReturnValue("laptop");
    const text = `cluster.initial_cluster = "${initialCluster}"`;
    const printed = printedToml(effectiveSettings(resolveConfig([readToml(text, "n.toml")])));
    expect(printed).toContain('node_id = "auto"  # default with a pattern\n');
    expect(printed).toContain(`initial_cluster = "${initialCluster}"  # n.toml:1\n`);
    const bad = text.replace("{1..3}", "{1..2}-{1..2}");
    expect(() => resolveConfig([readToml(bad, "n.toml")])).toThrow(
      "must contain exactly one range in braces",
    );
  });
});

describe("node_id = auto", () => {
  const environment = {
    D_ENGINE__CLUSTER__NODE_ID: "auto",
    D_ENGINE__CLUSTER__INITIAL_CLUSTER: "1=a:9081,2=b:9081",
  };

  it("resolves to the ID and address of the member that matches the host name", () => {
    vi.spyOn(thisHost, "name").mockReturnValue("b");
    const config = loadConfig({ environment });
    expect(config.nodeId).toBe(2);
    expect(resolvePort(config)).toMatchObject({ listen: "b:9081", address: "b:9081" });
  });

  it("fails on a host that is not a member, when initial_cluster is missing, or when misspelled", () => {
    vi.spyOn(thisHost, "name").mockReturnValue("c");
    expect(() => loadConfig({ environment })).toThrow(
      "initial_cluster (1=a:9081,2=b:9081) has no member matching the name",
    );
    const alone = { D_ENGINE__CLUSTER__NODE_ID: "auto" };
    expect(() => loadConfig({ environment: alone })).toThrow("initial_cluster, which is not set");
    const wrong = { D_ENGINE__CLUSTER__NODE_ID: "own" };
    expect(() => loadConfig({ environment: wrong })).toThrow("from 1 to 4294967295, or auto");
  });
});

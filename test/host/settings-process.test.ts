// @group processes
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { connect } from "../../src/client/index.ts";
import { NodeProcesses } from "./node-processes.ts";

const readyTimeoutMs = 30_000;
const ids = [1, 2, 3] as const;

/** Writes the configuration file for one of three nodes. */
function settingsFile(nodes: NodeProcesses, id: number, election: string): string {
  const file = join(nodes.folder, `${id}.toml`);
  const members = ids.map((other) => `{ id = ${other}, address = "${nodes.addresses([other])}" }`);
  const lines = [
    "[cluster]",
    `node_id = ${id}`,
    `initial_cluster = [${members.join(", ")}]`,
    `db_root_dir = ${JSON.stringify(nodes.dataDir(id))}`,
    election,
  ];
  writeFileSync(file, lines.join("\n"));
  return file;
}

const slow =
  "[raft.election]\nelection_timeout_ms = 2000\n[raft.read_consistency]\nlease_duration_ms = 1500";
const quick = "[raft]\nelection.election_timeout_min = 500\nreplication.heartbeat_interval_ms = 50";

function start(nodes: NodeProcesses, id: number, election: string): Promise<unknown> {
  return nodes.startWith(id, "--config", settingsFile(nodes, id, election)).ready();
}

describe("configuration files", () => {
  // A rolling restart under load is tested in tools/faults/chaos/scenarios.
  it("may differ between the nodes of a cluster", async () => {
    await using nodes = await NodeProcesses.of(3);
    await Promise.all(ids.map((id) => start(nodes, id, id === 1 ? quick : slow)));
    for (const id of ids) {
      await using client = await connect(nodes.addresses([id]), { readyTimeoutMs });
      await client.put(`k/${id}`, "v", { timeoutMs: readyTimeoutMs });
    }
  }, 180_000);
});

describe("an invalid configuration file", () => {
  it("makes `d-engine start` list all problems and exit with 6", async () => {
    await using nodes = await NodeProcesses.of(1);
    const file = join(nodes.folder, "n.toml");
    writeFileSync(file, "[cluster]\nnode_id = 0\nnodeid = 1\n");
    const { status, stdout, stderr } = await nodes.run("start", "--config", file);
    expect({ status, stdout }).toEqual({ status: 6, stdout: "" });
    expect(stderr.split("\n").slice(0, 3)).toEqual([
      "d-engine: bad configuration, 2 problems:",
      `  cluster.node_id = 0 (${file}:2) must be an integer from 1 to 4294967295, or auto: use at least 1`,
      `  cluster.nodeid (${file}:3) is not a setting: did you mean cluster.node_id?`,
    ]);
  });
});

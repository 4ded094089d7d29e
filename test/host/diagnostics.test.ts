// @group processes
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { mkdtempSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { type DiagnosticsEvents, EmbeddedEngine } from "../../src/index.ts";

it("publishes engine events on node:diagnostics_channel", async () => {
  const dataDir = mkdtempSync(join(tmpdir(), "diagnostics-"));
  const heard: [string, object][] = [];
  const names: readonly (keyof DiagnosticsEvents)[] = [
    "d-engine:role-change",
    "d-engine:leader-change",
    "d-engine:membership-applied",
    "d-engine:snapshot-made",
    "d-engine:connection-refused",
    "d-engine:node-failed",
  ];
  const listener = (message: unknown, name: string | symbol): void =>
    void heard.push([String(name), message as object]);
  for (const name of names) subscribe(name, listener);
  try {
    const engine = await EmbeddedEngine.start({
      dataDir,
      segmentBytes: 4 * 1024 * 1024,
      adminListen: "127.0.0.1:0",
      adminConnectionsPerAddressMax: 1,
    });
    await engine.waitReady();
    const { nodeId, clusterId } = engine.identity;
    await engine.admin.addMember({ id: 9, address: "127.0.0.1:9", status: "readOnly" });
    const snapshot = await engine.admin.saveSnapshot();
    const [host, port] = engine.adminAddress!.split(":");
    const kept = connect(Number(port), host);
    await new Promise((resolve) => kept.once("connect", resolve));
    const refused = connect(Number(port), host).on("error", () => undefined);
    await new Promise((resolve) => refused.once("close", resolve));
    kept.destroy();
    await engine.close();
    for (const [, message] of heard) expect(message).toMatchObject({ nodeId, clusterId });
    expect(heard).toMatchObject([
      ["d-engine:role-change", { role: "candidate", code: "electionTimeout" }],
      ["d-engine:role-change", { role: "leader", code: "elected", leaderId: 1, term: 1 }],
      ["d-engine:leader-change", { leader: { leaderId: 1, term: 1 } }],
      ["d-engine:membership-applied", { configuration: { members: [{ id: 1 }, { id: 9 }] } }],
      ["d-engine:snapshot-made", { lastIncluded: snapshot.lastIncluded, bytes: snapshot.bytes }],
      [
        "d-engine:connection-refused",
        { address: "127.0.0.1", limit: "adminConnectionsPerAddressMax" },
      ],
      ["d-engine:leader-change", { leader: undefined }],
    ]);
  } finally {
    for (const name of names) unsubscribe(name, listener);
    rmSync(dataDir, { recursive: true, force: true });
  }
});

// @group processes
import { spawn } from "node:child_process";
import { once } from "node:events";
import { describe, expect, it } from "vitest";
import { connect } from "../../src/client/index.ts";
import { CLI, NodeProcess } from "../../tools/harness/index.ts";
import { NodeProcesses } from "./node-processes.ts";

describe("d-engine watch", () => {
  it.each(["SIGINT", "SIGTERM"] as const)("runs until %s and exits with 0", async (signal) => {
    await using nodes = await NodeProcesses.of(1);
    await nodes.found([1]);
    const endpoints = nodes.addresses().join(",");
    const watch = new NodeProcess(["watch", "w", "--progress", "--endpoints", endpoints]);
    await watch.says(/^progress\t0\n/);
    await using client = await connect(nodes.addresses());
    await client.put("w", "1");
    await watch.says(/put\t1\tw\t1\n/);
    expect(await watch.kill(signal)).toMatchObject({ status: 0, stderr: "" });
  });

  it("exits when its output pipe is closed", async () => {
    await using nodes = await NodeProcesses.of(1);
    await nodes.found([1]);
    await using client = await connect(nodes.addresses());
    await client.put("w", "1");
    const script = `"${process.execPath}" "${CLI}" watch w --rev 1 -e ${nodes.addresses()} | head -n 1`;
    const piped = spawn("sh", ["-c", script], { stdio: ["ignore", "pipe", "pipe"] });
    let written = "";
    for (const stream of [piped.stdout, piped.stderr]) {
      stream.on("data", (text) => {
        written += text;
      });
    }
    await once(piped.stdout, "data");
    // The watch notices the closed pipe only when it tries to print a change.
    while (piped.exitCode === null) await client.put("w", "2");
    expect([piped.exitCode, written]).toEqual([0, "put\t1\tw\t1\n"]);
  });

  it("resumes without gaps or duplicates after its node is killed and restarted", async () => {
    await using nodes = await NodeProcesses.of(1);
    await nodes.found([1]);
    const endpoints = nodes.addresses().join(",");
    const args = ["--prefix", "--count", "4", "--timeout", "30000", "--endpoints", endpoints];
    const watch = new NodeProcess(["watch", "w/", "--progress", ...args]);
    await watch.says(/^progress\t0\n/);
    for (const round of [0, 1]) {
      await using client = await connect(nodes.addresses(), { readyTimeoutMs: 20_000 });
      for (const key of ["w/a", "w/b"]) await client.put(key, String(round));
      if (round === 0) {
        await nodes.crash([1]);
        await nodes.start(1, "--initial-cluster", nodes.initialCluster([1])).ready();
      }
    }
    const { status, stdout } = await watch.exited;
    const changes = stdout.split("\n").filter((line) => line.startsWith("put"));
    expect(status).toBe(0);
    expect(changes).toEqual([
      "put\t1\tw/a\t0",
      "put\t2\tw/b\t0",
      "put\t3\tw/a\t1",
      "put\t4\tw/b\t1",
    ]);
  });
});

describe("d-engine lease keep-alive", () => {
  it("keeps a lease alive past its TTL until stopped, then lets it expire", async () => {
    await using nodes = await NodeProcesses.of(1);
    await nodes.found([1]);
    const endpoints = ["--endpoints", nodes.addresses().join(",")];
    const client = await connect(nodes.addresses());
    const lease = await client.grantLease(2_000, { id: 7 });
    await client.put("k", "v", { lease });
    const watch = new NodeProcess(["watch", "k", "--rev", "1", "--count", "2", ...endpoints]);
    const keeper = new NodeProcess(["lease", "keep-alive", "7", ...endpoints]);
    await keeper.says(/kept lease 7 alive for 2000 ms\n/);
    await client.close();
    // Renewals are a third of the TTL apart.
    await keeper.says(/(?:kept lease 7 alive for 2000 ms\n){6}/);
    expect(watch.stdout).toBe("put\t1\tk\tv\n");
    expect(await keeper.kill("SIGTERM")).toMatchObject({ status: 0, stderr: "" });
    expect((await watch.exited).stdout).toBe("put\t1\tk\tv\ndelete\t2\tk\n");
  });
});

import { appendFileSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect, connectAdmin } from "d-engine/client";
import { freePorts, retried } from "../../../harness/index.ts";
import { Fleet } from "./fleet.ts";
import { inflictFaults } from "./inflict-faults.ts";
import { judgeRound, type Verdict } from "./judge-round.ts";
import { Oracle } from "./oracle.ts";
import { drawPlan, type Plan, type PlanOptions } from "./plan.ts";
import { ProxiedMinio } from "./proxied-minio.ts";
import { Restorer } from "./restorer.ts";

/** Runs one round in `folder`, where it leaves the bucket, a log and the history. */
export async function runRound(options: PlanOptions, folder: string): Promise<Verdict> {
  mkdirSync(folder, { recursive: true });
  try {
    return await play(drawPlan(options), folder);
  } catch (error) {
    return { summary: "the round did not finish", failures: [String(error)] };
  }
}

async function play(plan: Plan, folder: string): Promise<Verdict> {
  const log = (message: string) =>
    appendFileSync(join(folder, "log.txt"), `${new Date().toISOString()} ${message}\n`);
  log(JSON.stringify(plan));
  const nodes = plan.layout === "cluster" ? 3 : 1;
  // Ports do not follow the seed, so that two runs of one seed can share a machine.
  const ports = await freePorts(3 + 2 * nodes);
  const nextAddress = () => `127.0.0.1:${ports.pop()}`;
  const addresses = Array.from({ length: nodes }, nextAddress);
  const adminAddresses = Array.from({ length: nodes }, nextAddress);

  await using minio = new ProxiedMinio(folder, ports.pop()!, ports.pop()!);
  await minio.start();
  const { proxy, endpoint } = minio;
  const [backupKey] = [plan.settings.backupKey].flat();
  const restorer = new Restorer({ folder, endpoint, address: nextAddress(), backupKey });
  const setup = { plan, folder, endpoint: proxy.endpoint, addresses, adminAddresses };
  await using fleet = new Fleet(setup);
  await fleet.startAll("loaded");
  await using client = await retried("a connection", () => connect(addresses));
  await using admin = connectAdmin(addresses);
  const stage = { plan, fleet, proxy, client, admin, oracle: new Oracle(client), restorer, log };
  try {
    return await judgeRound(stage, await inflictFaults(stage));
  } finally {
    writeFileSync(join(folder, "history.json"), JSON.stringify(fleet.history));
  }
}

import { join } from "node:path";
import { readApplication } from "./application.ts";
import { readCommands } from "./commands.ts";
import { collectDocumented, readDocumented } from "./documented.ts";
import { readErrors } from "./errors.ts";
import { readEtcdGateway } from "./etcd-gateway.ts";
import { readEvents } from "./events.ts";
import { type ListName, readReleased, type SurfaceList } from "./frozen-list.ts";
import { readGrpcMethods } from "./grpc-methods.ts";
import { readMetrics } from "./metrics.ts";
import { readLocalOutputs, readOutputs } from "./outputs.ts";
import { readLogin, readPages, readSchedules } from "./pages.ts";
import type { Product } from "./product.ts";
import { RunningNodes } from "./running-nodes.ts";
import { collectSettings, readSettings } from "./settings.ts";

export type SurfaceLists = { [Name in ListName]?: SurfaceList };

/** The settings and documented snippets that a checkout is tested with. */
export interface Asked {
  readonly settings: readonly string[];
  readonly documented: readonly string[];
}

/** Collects a checkout's boundary setting values and documented snippets. */
export async function collectAsked(product: Product): Promise<Asked> {
  return { settings: collectSettings(product), documented: await collectDocumented(product) };
}

/**
 * Returns the inputs recorded by earlier releases. The current limits may be wider, so testing them
 * would prove nothing about the old limits.
 */
export function askedBefore(released: string, versions: readonly string[]): Asked {
  const keysOf = (name: ListName): string[] => [
    ...new Set(versions.flatMap((version) => Object.keys(readReleased(released, version, name)))),
  ];
  return { settings: keysOf("settings"), documented: keysOf("documented") };
}

/** The lists that need no node. */
export async function readTables(product: Product, asked: Asked): Promise<SurfaceLists> {
  return {
    commands: readCommands(product),
    errors: readErrors(product),
    settings: readSettings(product, asked.settings),
    documented: await readDocumented(product, asked.documented),
  };
}

/**
 * Reads the lists that need running nodes. Retries if the leader changes, which can happen on a
 * starved machine and would record a follower's responses as the leader's.
 */
export async function readNodes(product: Product): Promise<SurfaceLists> {
  for (let tries = 0; tries < triesMax; tries++) {
    const nodes = await RunningNodes.start(product.root);
    try {
      const term = await nodes.termOfLeader();
      const lists = await askNodes(product, nodes);
      if (term === undefined || (await nodes.termOfLeader()) !== term) continue;
      await nodes.close();
      return { ...lists, events: readEvents(product, [nodes.leader, nodes.follower]) };
    } finally {
      await nodes.close();
    }
  }
  throw new Error(`the leader changed in all ${triesMax} attempts; the machine is overloaded`);
}

const triesMax = 5;

/**
 * The lists that are read from a single node with the etcd API. That API changes some defaults, so the
 * nodes of `readNodes` run without it.
 */
export async function readSingleNode(product: Product): Promise<SurfaceLists> {
  const flags = ["--etcd", "true", "--backup-to", "FOLDER/backups"];
  const nodes = await RunningNodes.start(product.root, 1, flags);
  try {
    const { listen, admin, dataDir } = nodes.leader;
    return {
      local: await readLocalOutputs(product, dataDir, nodes.folder),
      schedules: await readSchedules(product.root, listen, admin),
      ...(await readApplication(product, nodes.leader, join(nodes.folder, "backups"))),
      etcd: await readEtcdGateway(listen),
      grpc: await readGrpcMethods(product.root, listen),
    };
  } finally {
    await nodes.close();
  }
}

async function askNodes(product: Product, nodes: RunningNodes): Promise<SurfaceLists> {
  const { leader, follower, endpoints, folder } = nodes;
  const pages = await readPages(leader.admin, follower.admin);
  // This enables authentication as its last step, after which most of the calls above would be
  // rejected.
  const outputs = await readOutputs(product, endpoints, folder);
  const login = await readLogin(leader.admin, "a good password");
  const texts = [leader, follower].map(async ({ admin }) =>
    (await fetch(`http://${admin}/metrics`)).text(),
  );
  const metrics = readMetrics(await Promise.all(texts));
  return { pages: { ...pages, ...login }, outputs, metrics };
}

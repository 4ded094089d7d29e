import { readCommands } from "./commands.js";
import { collectDocumented, readDocumented } from "./documented.js";
import { readErrors } from "./errors.js";
import { readEtcdGateway } from "./etcd-gateway.js";
import { readEvents } from "./events.js";
import { type ListName, readReleased, type SurfaceList } from "./frozen-list.js";
import { readGrpcMethods } from "./grpc-methods.js";
import { readMetrics } from "./metrics.js";
import { readLocalOutputs, readOutputs } from "./outputs.js";
import { readLogin, readPages, readSchedules } from "./pages.js";
import type { Product } from "./product.js";
import { RunningNodes } from "./running-nodes.js";
import { collectSettings, readSettings } from "./settings.js";

export type SurfaceLists = { [Name in ListName]?: SurfaceList };

/** What a checkout is asked to understand: its answers are those two lists. */
export interface Asked {
  readonly settings: readonly string[];
  readonly documented: readonly string[];
}

/** What a checkout accepts, at its ends, and what its pages show. */
export async function collectAsked(product: Product): Promise<Asked> {
  return { settings: collectSettings(product), documented: await collectDocumented(product) };
}

/** What releases accepted and showed: what lies at the ends today may be more, and tells nothing of that. */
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
 * The lists that are read from nodes that run. On a machine that gives them no turn for a second the leader
 * changes, and then answers what followers do: such a look does not count.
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
  throw new Error(`the leader changed each of ${triesMax} times: the machine has too much to do`);
}

const triesMax = 5;

/**
 * The lists that are read from a single node with the etcd API. That API changes some defaults, so the
 * nodes of `readNodes` run without it.
 */
export async function readSingleNode(product: Product): Promise<SurfaceLists> {
  const nodes = await RunningNodes.start(product.root, 1, ["--etcd", "true"]);
  try {
    const { listen, admin, dataDir } = nodes.leader;
    return {
      local: await readLocalOutputs(product, dataDir, nodes.folder),
      schedules: await readSchedules(product.root, listen, admin),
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
  // Turns users on at its end, after which most of the above would be refused.
  const outputs = await readOutputs(product, endpoints, folder);
  const login = await readLogin(leader.admin, "a good password");
  const texts = [leader, follower].map(async ({ admin }) =>
    (await fetch(`http://${admin}/metrics`)).text(),
  );
  const metrics = readMetrics(await Promise.all(texts));
  return { pages: { ...pages, ...login }, outputs, metrics };
}

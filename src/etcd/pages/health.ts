import type { KvNode } from "../../member/node/kv-node/kv-node.ts";
import { toEtcdError } from "../errors.ts";
import { detectedAlarms } from "../maintenance/alarms.ts";
import { jsonPage, type Page, textPage } from "./page.ts";

/** Throws or rejects if the check fails. */
type Check = (node: KvNode) => unknown;

const reads = (consistency: "eventual" | "linearizable"): Check => {
  return (node) => node.readWith(() => undefined, { consistency });
};

const checks: Readonly<Record<string, Check>> = {
  data_corruption: ({ driver }) => {
    // A node that detects corruption stops serving.
    driver.checkServingData();
    const isRaised = driver.alarms.raised.some(({ type }) => type === "CORRUPT");
    if (isRaised) throw new Error("alarm activated: CORRUPT");
  },
  serializable_read: reads("eventual"),
  linearizable_read: reads("linearizable"),
  non_learner: ({ driver, identity }) => {
    const own = driver.configuration.members.find(({ id }) => id === identity.nodeId);
    if (own?.status !== "active") throw new Error("this member is still a learner");
  },
};

/** etcd's `/health`, `/livez` and `/readyz`. The last two have a subpath for each check. */
export function healthPages(node: KvNode): Readonly<Record<string, Page>> {
  const pages: Record<string, Page> = { "/health": (query) => health(node, query) };
  const groups = { "/livez": ["serializable_read"], "/readyz": Object.keys(checks) };
  for (const [path, names] of Object.entries(groups)) {
    pages[path] = (query) => run(node, names, query);
    for (const name of names) pages[`${path}/${name}`] = (query) => run(node, [name], query);
  }
  return pages;
}

async function health(node: KvNode, query: URLSearchParams) {
  // Another member's fault must not make a supervisor restart this one. An operator's alarm stops
  // writes on all members.
  const own = detectedAlarms(node).filter(({ member }) => member === BigInt(node.identity.nodeId));
  const excluded = query.getAll("exclude");
  const alarm = [...node.driver.alarms.raised, ...own].find(({ type }) => !excluded.includes(type));
  if (alarm !== undefined) return jsonPage({ health: "false", reason: `ALARM ${alarm.type}` }, 503);
  const isLocal = query.get("serializable") === "true";
  if (!isLocal && node.driver.leader.current === undefined) {
    return jsonPage({ health: "false", reason: "RAFT NO LEADER" }, 503);
  }
  const problem = await problemOf(node, reads(isLocal ? "eventual" : "linearizable"));
  if (problem === undefined) return jsonPage({ health: "true", reason: "" });
  return jsonPage({ health: "false", reason: `RANGE ERROR:${problem}` }, 503);
}

async function run(node: KvNode, names: readonly string[], query: URLSearchParams) {
  const excluded = query.getAll("exclude");
  const lines: string[] = [];
  let isGood = true;
  for (const name of names.filter((one) => !excluded.includes(one))) {
    const problem = await problemOf(node, checks[name]!);
    isGood &&= problem === undefined;
    lines.push(problem === undefined ? `[+]${name} ok\n` : `[-]${name} failed: ${problem}\n`);
  }
  if (!isGood) return textPage(lines.join(""), 503);
  return textPage(`${query.has("verbose") ? lines.join("") : ""}ok\n`);
}

async function problemOf(node: KvNode, check: Check): Promise<string | undefined> {
  try {
    await check(node);
    return undefined;
  } catch (error) {
    return (toEtcdError(error) as Error).message;
  }
}

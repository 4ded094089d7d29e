import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { isDeepStrictEqual, parseArgs } from "node:util";
import { gzipSync } from "node:zlib";
import { freeAddresses, until } from "../../../harness/index.ts";
import { openApplication, readApplication } from "./application.ts";
import { readEtcdContent } from "./etcd-content.ts";
import { readJobs } from "./job-content.ts";
import { packDirectory } from "./packed-directory.ts";
import { loadReleased, type Released } from "./released.ts";
import { openStepQueues, readSteps } from "./step-handlers.ts";
import { readContent, readOwnKeys } from "./store-content.ts";
import {
  countSystemRecords,
  type Expectation,
  isConfirmed,
  locksReleased,
  nodesReady,
  readAddresses,
  readFeatureLevel,
  startNodes,
  unpackNodes,
} from "./stored-nodes.ts";
import { SCENARIOS, type Written } from "./write-scenarios.ts";

const help = `Writes data directories with a release, and records what that release reads back from them.

Usage: node tools/checks/compatibility/stored-data/write-fixtures-main.ts --checkout DIR --to DIR [options]

  --checkout DIR     a checkout of the released commit, built (npm ci && npm run build)
  --to DIR           where the fixtures go, such as tools/checks/compatibility/stored-data/released/0.3.0
  --only NAME        one of ${Object.keys(SCENARIOS).join(", ")}

tools/checks/compatibility/record-main.mjs runs this for a release.`;

interface Settings {
  readonly released: Released;
  readonly checkout: string;
  readonly to: string;
  readonly addresses: readonly string[];
}

async function writeFixture(name: string, settings: Settings): Promise<void> {
  const { released, checkout, to, addresses } = settings;
  const folder = mkdtempSync(join(tmpdir(), "d-engine-fixture-"));
  try {
    const written = await SCENARIOS[name]!.write({ released, checkout, folder, addresses });
    const packed = written.directories.map(packDirectory);
    const { repeatable = [], logins = [], acknowledged = [], opening, lines } = written;
    const read = await readBack(packed, settings, join(folder, "copy"), written);
    const expectation: Expectation = {
      ...read,
      repeatable,
      logins,
      acknowledged,
      ...(opening && { opening }),
      ...(lines && { lines }),
    };
    const target = join(to, name);
    rmSync(target, { recursive: true, force: true });
    mkdirSync(target, { recursive: true });
    packed.forEach((bytes, at) => {
      writeFileSync(join(target, `${at + 1}.json.gz`), bytes);
    });
    for (const [name, directory] of Object.entries(written.further ?? {})) {
      writeFileSync(join(target, `${name}.json.gz`), packDirectory(directory));
    }
    const text = `${JSON.stringify(expectation, undefined, 2)}\n`;
    writeFileSync(join(target, "expected.json.gz"), gzipSync(text, { level: 9 }));
    const bytes = packed.reduce((sum, { length }) => sum + length, 0);
    console.log(`${name}: ${read.content.keys.length} keys, ${bytes} bytes packed`);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Reads from a copy, so the packed data stays as the node left it. */
async function readBack(
  packed: readonly Uint8Array[],
  { released, addresses }: Settings,
  folder: string,
  { opening = {}, hasJobs, hasSteps, hasApplication }: Written,
): Promise<Omit<Expectation, "repeatable" | "logins" | "acknowledged">> {
  const configs = await unpackNodes(released.engine, packed, { folder, addresses }, opening);
  const engines = await startNodes(released.engine, configs);
  try {
    if (opening.hasDeadHolders) await locksReleased(engines[0]!.client());
    // The leases of a killed worker are revoked one at a time, and may have no keys.
    if (hasJobs || hasSteps || hasApplication)
      await until(
        "the leases to end",
        async () => (await engines[0]!.client().leases()).length === 0,
      );
    await until("the members to be confirmed", () => engines.every(isConfirmed));
    const own = await Promise.all(engines.map(readOwnKeys));
    await nodesReady(engines);
    const content = await readContent(engines[0]!);
    if (!own.every((keys) => isDeepStrictEqual(keys, content.keys))) {
      throw new Error("a node's directory is missing some of the keys");
    }
    const file = join(folder, "of-today");
    return {
      content,
      systemRecords: await countSystemRecords(released.engine, engines[0]!, file),
      featureLevel: await readFeatureLevel(released.engine, file),
      ...(opening.offline && { addresses: await readAddresses(engines[0]!) }),
      ...(opening.etcd && { etcd: await readEtcdContent(engines[0]!.address!) }),
      ...(hasJobs && {
        jobs: {
          recordedAt: Date.now(),
          content: await readJobs(released, engines[0]!.client()),
        },
      }),
      ...(hasApplication && {
        application: {
          recordedAt: Date.now(),
          content: await readApplication(openApplication(released, engines[0]!.client())),
        },
      }),
      ...(hasSteps && {
        steps: {
          recordedAt: Date.now(),
          content: await readSteps(openStepQueues(released.queue, engines[0]!.client())),
        },
      }),
    };
  } finally {
    await Promise.all(engines.map((engine) => engine.close()));
  }
}

const { values } = parseArgs({
  options: {
    checkout: { type: "string" },
    to: { type: "string" },
    only: { type: "string" },
    help: { type: "boolean", default: false },
  },
});
const { checkout, to, only } = values;
if (values.help || checkout === undefined || to === undefined) {
  console.log(help);
  process.exitCode = values.help ? 0 : 2;
} else {
  const addresses = await freeAddresses(3);
  const settings = { released: loadReleased(checkout), checkout, to: resolve(to), addresses };
  for (const name of only === undefined ? Object.keys(SCENARIOS) : [only]) {
    await writeFixture(name, settings);
  }
}

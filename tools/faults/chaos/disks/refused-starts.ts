import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { NodeProcess } from "../../../harness/index.ts";
import { DiskBed } from "./disk-bed.ts";
import { type DiskScenario, demand } from "./scenario.ts";

const startTimeoutMs = 30_000;

/** Expects startup to fail with one matching line, and an exit code that says whether to retry. */
async function refused(dataDir: string, code: 1 | 6, line: RegExp): Promise<void> {
  const node = new NodeProcess(["start", "--data-dir", dataDir, "--listen", "127.0.0.1:0"]);
  const { status, stderr } = await node.exitWithin(startTimeoutMs);
  const printed = stderr.trimEnd();
  demand(status === code && !printed.includes("\n") && line.test(printed), () => {
    return `the start exited with ${status} and printed: ${stderr}`;
  });
}

async function inUse(): Promise<string> {
  await using bed = await DiskBed.start({ nodes: 1 });
  await refused(bed.cluster.dataDir(1), 1, /^d-engine: .* is in use by .*: stop that process/);
  demand(bed.ends.length === 0, () => bed.ends.join("\n"));
  return "refused in one line; the first node kept running";
}

async function newerFormat(): Promise<string> {
  await using bed = await DiskBed.start({ nodes: 1 });
  await bed.cluster.closeGracefully(1);
  const identity = join(bed.cluster.dataDir(1), "identity.json");
  const [, ...rest] = readFileSync(identity, "utf8").split("\n");
  const newer = rest.join("\n").replace('"format": 2', '"format": 3');
  const checksum = crc32(newer).toString(16).padStart(8, "0");
  writeFileSync(identity, `{"crc32":"${checksum}",\n${newer}`);
  await refused(bed.cluster.dataDir(1), 6, /^d-engine: .*format 3.*unharmed/);
  return "refused in one line";
}

async function readOnly(): Promise<string> {
  await using bed = await DiskBed.start({
    nodes: 1,
    diskMebibytes: 8,
    args: ["--segment-bytes", "65536", "--value-bytes-max", "16384"],
  });
  await bed.cluster.closeGracefully(1);
  bed.disks.get(1)?.protect();
  const line = /^d-engine: .* failed: EROFS; give this user write access or choose another/;
  await refused(bed.cluster.dataDir(1), 6, line);
  await refused(join(bed.cluster.dataDir(1), "new"), 6, line);
  return "an old and a new directory are refused in one line";
}

export const refusedStarts: readonly DiskScenario[] = [
  {
    group: "refused-starts",
    name: "a directory that is already in use",
    needs: [],
    run: inUse,
  },
  {
    group: "refused-starts",
    name: "a directory in a newer format",
    needs: [],
    run: newerFormat,
  },
  {
    group: "refused-starts",
    name: "a read-only file system",
    needs: ["mount"],
    run: readOnly,
  },
];

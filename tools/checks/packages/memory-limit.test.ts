// @group interop
import { execFile, spawnSync } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { describe, expect, it, type TestContext } from "vitest";
import { NODE_MAJORS, nodeBinary } from "./node-binary.mjs";

const MIB = 2 ** 20;
const root = join(import.meta.dirname, "..", "..", "..");
const program = join(import.meta.dirname, "fill-store-main.mjs");
const timeoutMs = 240_000; // includes the first download of Node.js

/** Runs a command in a private mount namespace that fakes a 1 GiB cgroup v1 and v2 limit. */
const inContainer = [
  ...["unshare", "--mount", "sh", "-ec"],
  `mount -t tmpfs none /sys/fs/cgroup
   v1=/sys/fs/cgroup/memory v2=/sys/fs/cgroup$(sed -n 's/^0:://p' /proc/self/cgroup)
   mkdir -p "$v1" "$v2"
   echo ${1024 * MIB} | tee "$v1/memory.limit_in_bytes" "$v1/memory.soft_limit_in_bytes" \
     "$v2/memory.max" "$v2/memory.high" > /dev/null
   exec "$@"`,
  "container",
];

interface Start {
  readonly prefix?: readonly string[];
  readonly flags?: readonly string[];
  readonly nodeOptions?: string;
  readonly args: readonly string[];
}

describe.each(NODE_MAJORS)("the quota of an engine in memory on Node.js %i", (major) => {
  async function run(context: TestContext, start: Start): Promise<unknown> {
    const node = await nodeBinary(root, major).catch((error: unknown) =>
      skip(context, `no Node.js ${major}: ${String(error)}`),
    );
    const { prefix = [], flags = [], nodeOptions = "", args } = start;
    const [command, ...rest] = [...prefix, node, ...flags, program, ...args];
    const options = { env: { ...process.env, NODE_OPTIONS: nodeOptions }, signal: context.signal };
    return JSON.parse((await promisify(execFile)(command!, rest, options)).stdout);
  }

  it.for([
    {
      name: "a small heap",
      flags: ["--max-old-space-size=80"],
      args: ["fill"],
      heapMib: 20,
    },
    {
      name: "a large young generation in NODE_OPTIONS",
      nodeOptions: "--max-semi-space-size=100",
      flags: ["--max-old-space-size=64"],
      args: ["fill"],
      heapMib: 16,
    },
  ])(
    "causes DISK_FULL when the store fills up: $name",
    { timeout: timeoutMs },
    async (start, context) => {
      const heapBytes = start.heapMib * MIB;
      expect(await run(context, start)).toMatchObject({ heapBytes, code: "DISK_FULL" });
    },
  );

  it("follows the resource limits of a worker thread", { timeout: timeoutMs }, async (context) => {
    const limits = await run(context, { args: ["idle", "128"] });
    expect(limits).toMatchObject({ heapBytes: 48 * MIB });
  });

  it("follows a container's limit", {
    timeout: timeoutMs,
  }, async (context) => {
    const [command, ...args] = [...inContainer, "true"];
    if (spawnSync(command!, args).status !== 0) skip(context, "needs root and unshare on Linux");
    expect(await run(context, { prefix: inContainer, args: ["idle"] })).toEqual({
      heapBytes: 336 * MIB,
      totalBytes: Math.floor(768 * MIB * 0.7),
    });
  });
});

function skip(context: TestContext, why: string): never {
  process.stderr.write(`memory limit test skipped: ${why}\n`);
  return context.skip(why);
}

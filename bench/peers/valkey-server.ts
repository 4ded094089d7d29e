import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { freeAddresses } from "@d-engine/harness";
import { killOnExit } from "./kill-on-exit.js";

export interface ValkeyServer extends AsyncDisposable {
  readonly pid: number;
  readonly port: number;
  readonly version: string;
}

/** Looks for `valkey-server` in `PATH`, and then for `redis-server`. */
export function findValkey(): { readonly program: string; readonly version: string } | undefined {
  for (const program of ["valkey-server", "redis-server"]) {
    const { status, stdout } = spawnSync(program, ["--version"], { encoding: "utf8" });
    if (status !== 0) continue;
    return { program, version: /v=([\d.]+)/.exec(stdout)?.[1] ?? "of an unknown version" };
  }
  return undefined;
}

/** Starts the server that `findValkey` finds. A durable one syncs each write before it responds. */
export async function startValkey(
  folder: string,
  { isDurable = true } = {},
): Promise<ValkeyServer> {
  const found = findValkey();
  if (found === undefined) {
    throw new Error("cannot run valkey-server; install it from your distribution or conda-forge");
  }
  const { program, version } = found;
  const [address = ""] = await freeAddresses(1);
  const [host = "", port = ""] = address.split(":");
  const durable = isDurable ? ["--appendonly", "yes", "--appendfsync", "always"] : [];
  const child = spawn(program, ["--bind", host, "--port", port, "--dir", folder, ...durable], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  await once(child, "spawn");
  const stop = killOnExit(child);
  let log = "";
  for await (const line of createInterface({ input: child.stdout })) {
    log += `${line}\n`;
    if (line.includes("Ready to accept connections")) break;
  }
  if (!log.includes("Ready to accept connections")) throw new Error(`${program} exited:\n${log}`);
  child.stdout.resume();
  return { pid: child.pid ?? 0, port: Number(port), version, [Symbol.asyncDispose]: stop };
}

import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { freeAddresses } from "../systems/free-addresses.js";

export interface ValkeyServer extends AsyncDisposable {
  readonly pid: number;
  readonly port: number;
  readonly version: string;
}

/** Starts the `valkey-server` in `PATH`, set to sync each write before it responds. */
export async function startValkey(folder: string): Promise<ValkeyServer> {
  const [address = ""] = await freeAddresses(1);
  const [host = "", port = ""] = address.split(":");
  const durable = ["--appendonly", "yes", "--appendfsync", "always"];
  const child = spawn(
    "valkey-server",
    ["--bind", host, "--port", port, "--dir", folder, ...durable],
    {
      stdio: ["ignore", "pipe", "inherit"],
    },
  );
  await once(child, "spawn").catch((cause: unknown) => {
    throw new Error("cannot run valkey-server; install it from your distribution or conda-forge", {
      cause,
    });
  });
  const exited = once(child, "exit");
  const kill = (): void => void child.kill("SIGKILL");
  process.once("exit", kill);
  const stop = async (): Promise<void> => {
    process.off("exit", kill);
    kill();
    await exited;
  };
  let log = "";
  for await (const line of createInterface({ input: child.stdout })) {
    log += `${line}\n`;
    if (line.includes("Ready to accept connections")) break;
  }
  if (!log.includes("Ready to accept connections"))
    throw new Error(`valkey-server exited:\n${log}`);
  child.stdout.resume();
  const version = /version=([\d.]+)/.exec(log)?.[1] ?? "of an unknown version";
  return { pid: child.pid ?? 0, port: Number(port), version, [Symbol.asyncDispose]: stop };
}

import { spawn, spawnSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { freeAddresses } from "@d-engine/harness";
import { killOnExit } from "./kill-on-exit.js";

export interface MinioServer extends AsyncDisposable {
  /** The environment variables with which d-engine reaches the bucket `bench`. */
  readonly variables: Readonly<Record<string, string>>;
}

const startPollsMax = 300;

/** Starts the `minio` in `PATH` on loopback, with its data in `folder`. */
export async function startMinio(folder: string): Promise<MinioServer> {
  if (spawnSync("minio", ["--version"]).status !== 0) {
    throw new Error("cannot run minio; install minio-server from conda-forge");
  }
  const [address = ""] = await freeAddresses(1);
  const [data, user, password] = [join(folder, "minio"), "benchmark", "not-a-secret"];
  mkdirSync(join(data, "bench"), { recursive: true });
  const own = { MINIO_ROOT_USER: user, MINIO_ROOT_PASSWORD: password };
  const env = { ...process.env, ...own, MINIO_BROWSER: "off", MINIO_UPDATE: "off" };
  const args = ["server", "--quiet", "--certs-dir", join(folder, "certs"), "--address", address];
  const child = spawn("minio", [...args, data], { env, stdio: "ignore" });
  const stop = killOnExit(child);
  const endpoint = `http://${address}`;
  const isReady = () =>
    fetch(`${endpoint}/minio/health/cluster`).then(
      ({ ok }) => ok,
      () => false,
    );
  for (let polls = 0; !(await isReady()); polls++) {
    if (polls === startPollsMax) throw new Error("minio has not become ready");
    await sleep(100);
  }
  const keys = { AWS_ACCESS_KEY_ID: user, AWS_SECRET_ACCESS_KEY: password, AWS_SESSION_TOKEN: "" };
  return { variables: { ...keys, AWS_ENDPOINT_URL_S3: endpoint }, [Symbol.asyncDispose]: stop };
}

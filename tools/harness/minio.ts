import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "./checkout.ts";
import { Program } from "./program.ts";

/** Where `.ci/run` installs MinIO. */
const installed = join(ROOT, ".tmp/minio/bin/minio");
const program = existsSync(installed) ? installed : "minio";

export const MINIO_CREDENTIALS = {
  accessKeyId: "AKIDOFTHETEST",
  secretAccessKey: "secret/of+the=test",
};

export function hasMinio(): boolean {
  return spawnSync(program, ["--version"]).status === 0;
}

/** The environment of a program that uses the MinIO at `endpoint`. */
export function minioVariables(endpoint: string): Readonly<Record<string, string>> {
  return {
    AWS_ENDPOINT_URL_S3: endpoint,
    AWS_ACCESS_KEY_ID: MINIO_CREDENTIALS.accessKeyId,
    AWS_SECRET_ACCESS_KEY: MINIO_CREDENTIALS.secretAccessKey,
    AWS_SESSION_TOKEN: "",
    AWS_REGION: "us-east-1",
  };
}

/** Starts MinIO on a loopback port, with its files in `folder` and a bucket called `bucket`. */
export async function startMinio(folder: string, port: number): Promise<Program> {
  if (!hasMinio()) throw new Error("cannot run minio; install minio-server from conda-forge");
  const env = {
    HOME: folder,
    MINIO_ROOT_USER: MINIO_CREDENTIALS.accessKeyId,
    MINIO_ROOT_PASSWORD: MINIO_CREDENTIALS.secretAccessKey,
    MINIO_BROWSER: "off",
    // Otherwise it asks the internet for a newer version.
    MINIO_UPDATE: "off",
    PATH: process.env.PATH,
  };
  const [data, address] = [join(folder, "minio"), `127.0.0.1:${port}`];
  mkdirSync(join(data, "bucket"), { recursive: true });
  const server = new Program([program, "server", data, "--address", address], { env });
  return await server.untilServing(() =>
    fetch(`http://${address}/minio/health/cluster`, { method: "HEAD" }).then(
      ({ ok }) => ok,
      () => false,
    ),
  );
}

import type { IncomingMessage } from "node:http";
import { S3Client } from "../../src/member/backup/targets/s3/s3-client.ts";
import { nodeClock } from "../../src/store/storage/node/node-clock.ts";
import { ProxiedMinio } from "../../tools/faults/chaos/backups/proxied-minio.ts";
import {
  freePort,
  hasMinio as isMinioInstalled,
  minioVariables,
} from "../../tools/harness/index.ts";

export const hasMinio = isMinioInstalled();

/** A MinIO server on loopback, behind a proxy that can hold requests back. */
export class MinioServer extends ProxiedMinio {
  /** Requests for which this returns `true` never reach the server. */
  holds: (request: IncomingMessage) => boolean = () => false;

  /** Returns a server that keeps its files in `folder`. Call `start` next. */
  static async in(folder: string): Promise<MinioServer> {
    const server = new MinioServer(folder, await freePort(), await freePort());
    server.proxy.holds = (request) => server.holds(request);
    return server;
  }

  get variables(): Readonly<Record<string, string>> {
    return minioVariables(this.proxy.endpoint);
  }

  /** A client of the bucket called `bucket`. */
  get client(): S3Client {
    const { signal } = new AbortController();
    return new S3Client("bucket", {
      endpoint: "",
      variables: this.variables,
      clock: nodeClock,
      signal,
    });
  }
}

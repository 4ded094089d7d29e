import { createReadStream } from "node:fs";
import { createServer, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import type { PackedPackage } from "./pack-packages.ts";

/**
 * An npm registry that serves only our packages. With `@d-engine:registry` pointing here, npm
 * installs them as it would after a release.
 */
export class PackageRegistry implements AsyncDisposable {
  readonly url: string;
  readonly #server: Server;

  private constructor(server: Server) {
    this.#server = server;
    this.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  }

  static async serve(packages: readonly PackedPackage[]): Promise<PackageRegistry> {
    const server = createServer((request, response) => {
      const path = decodeURIComponent(request.url ?? "").slice(1);
      const found = packages.find(({ manifest: { name } }) => path.split("/-/")[0] === name);
      if (found === undefined) response.writeHead(404).end();
      else if (path.includes("/-/")) createReadStream(found.archive).pipe(response);
      else describe(found, `http://${request.headers.host}`, response);
    });
    await new Promise<void>((resolve, reject) => {
      server.once("error", reject);
      server.listen(0, "127.0.0.1", resolve);
    });
    return new PackageRegistry(server);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.closeAllConnections();
    await new Promise((resolve) => this.#server.close(resolve));
  }
}

function describe(
  { manifest, integrity }: PackedPackage,
  url: string,
  response: ServerResponse,
): void {
  const { name, version } = manifest;
  const dist = { tarball: `${url}/${name}/-/package.tgz`, integrity };
  const versions = { [version]: { ...manifest, dist } };
  response.setHeader("content-type", "application/json");
  response.end(JSON.stringify({ name, "dist-tags": { latest: version }, versions }));
}

import { readdirSync, readFileSync } from "node:fs";
import { type ClientHttp2Session, connect, constants, type IncomingHttpHeaders } from "node:http2";
import { join } from "node:path";
import type { SurfaceList } from "./frozen-list.ts";

const unimplemented = "12";
/** An uncompressed gRPC message of length zero. */
const emptyMessage = Buffer.alloc(5);

/**
 * The gRPC methods that a node serves, out of all that the checkout's .proto files declare. The .proto
 * check alone would miss a method that is still declared but no longer has a handler.
 */
export async function readGrpcMethods(root: string, address: string): Promise<SurfaceList> {
  const session = connect(`http://${address}`);
  try {
    const served: [string, string][] = [];
    for (const path of declaredMethods(root)) {
      if (await isServed(session, path)) served.push([path, "served"]);
    }
    return Object.fromEntries(served);
  } finally {
    session.destroy();
  }
}

function declaredMethods(root: string): string[] {
  const folder = join(root, "packages", "proto", "proto");
  return readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((file) => file.endsWith(".proto"))
    .sort()
    .flatMap((file) => {
      const text = readFileSync(join(folder, file), "utf8");
      const [, name] = /^package ([\w.]+);/m.exec(text) ?? [];
      return [...text.matchAll(/^service (\w+) \{(.*?)^\}/gms)].flatMap(([, service, body = ""]) =>
        [...body.matchAll(/^\s*rpc (\w+)/gm)].map(([, method]) => `/${name}.${service}/${method}`),
      );
    });
}

/**
 * Sends one empty request. Any outcome but UNIMPLEMENTED proves there is a handler, including the
 * deadline that ends a silent stream.
 */
function isServed(session: ClientHttp2Session, path: string): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const stream = session.request({
      ":method": "POST",
      ":path": path,
      "content-type": "application/grpc",
      "grpc-timeout": "500m",
      te: "trailers",
    });
    const settle = (served: boolean): void => {
      resolve(served);
      stream.close(constants.NGHTTP2_CANCEL);
    };
    const onHeaders = ({ "grpc-status": status }: IncomingHttpHeaders): void => {
      if (status !== undefined) settle(status !== unimplemented);
    };
    stream.on("response", onHeaders).on("trailers", onHeaders);
    stream.on("data", () => settle(true));
    stream.on("error", reject);
    stream.on("close", () => reject(new Error(`${path} ended without a gRPC status`)));
    stream.end(emptyMessage);
  });
}

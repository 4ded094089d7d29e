import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { EmbeddedEngine } from "../../../src/index.ts";
import type { Authority } from "../../../test/server/certificates.ts";
import { runClientAsync } from "./foreign-client.ts";

/** Short, because the test clients treat a watch's first message as its confirmation. */
const watchProgressMs = 10;
const clientTimeoutMs = 50_000;
const leftovers =
  /^d_engine_(?:watches|answers_unread_bytes|limits_reached_total|watches_overflowed_total)(?:\{.*\})? (?!0$).*$/gm;

/**
 * Starts a node in `folder`, with TLS if `authority` is given, and runs a client program with
 * `--wire HOST:PORT [CA.pem]` appended. Returns the names of the checks that passed. Throws if a
 * check fails or the client leaks resources in the node.
 */
export async function checkWire(
  [program = "", ...before]: readonly string[],
  folder: string,
  authority: Authority | undefined,
  env: NodeJS.ProcessEnv = {},
): Promise<string[]> {
  mkdirSync(folder, { recursive: true });
  const issued = authority?.issue("node", "IP:127.0.0.1");
  await using engine = await EmbeddedEngine.start({
    dataDir: join(folder, "data"),
    listen: "127.0.0.1:0",
    adminListen: "127.0.0.1:0",
    watchProgressMs,
    ...(issued && { tlsCert: issued.certFile, tlsKey: issued.keyFile }),
  });
  await engine.waitReady();
  const trusted = authority ? [authority.caFile] : [];
  const args = [...before, "--wire", `${engine.address}`, ...trusted];
  const names = await runClientAsync(program, args, { env, timeoutMs: clientTimeoutMs });
  // The client must leave nothing open and hit no limit.
  await expect
    .poll(async () => {
      const text = await (await fetch(`http://${engine.adminAddress}/metrics`)).text();
      return text.match(leftovers) ?? [];
    })
    .toEqual([]);
  return names;
}

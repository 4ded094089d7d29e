import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { EmbeddedEngine } from "d-engine";
import { expect } from "vitest";
import type { Authority } from "../../../packages/server/test/certificates.js";
import { runBesideNode } from "./foreign-client.js";

/** Often: a watch of the contract says that it is there by its first message. */
const watchProgressMs = 10;
const clientTimeoutMs = 50_000;
const leftovers =
  /^d_engine_(?:watches|answers_unread_bytes|limits_reached_total|watches_overflowed_total)(?:\{.*\})? (?!0$).*$/gm;

/**
 * Starts a node below `folder`, with a certificate of `authority` when there is one, and lets a client
 * check the connection: a program and its arguments, followed by `--wire HOST:PORT [CA.pem]`. Returns
 * the names of its checks.
 * Throws with what it found, and when something of the client is left in the node.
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
  const names = await runBesideNode(program, args, { env, timeoutMs: clientTimeoutMs });
  // Nothing of the client is left, and nothing of it was cut off.
  await expect
    .poll(async () => {
      const text = await (await fetch(`http://${engine.adminAddress}/metrics`)).text();
      return text.match(leftovers) ?? [];
    })
    .toEqual([]);
  return names;
}

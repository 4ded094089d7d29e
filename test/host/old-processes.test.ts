// @group processes
import { once } from "node:events";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { silentLogger } from "../../src/base/ports/logger.ts";
import { EmbeddedEngine, SharedEngine } from "../../src/index.ts";
import { openGuestLink } from "../../src/member/server/local/guest-link.ts";
import { engineIn, temporaryDirectory } from "./engine-in.ts";

const advice = /older than 0.6.0.* stop that process first, or upgrade all processes through 0.6.0/;
const refusal = { code: "VERSION_MISMATCH", message: expect.stringMatching(advice) };

/** Shows the socket and lease list of an old guest. Resolves to a function that ends it. */
async function oldGuestIn(directory: string, id = "g123456789abcdefx"): Promise<() => unknown> {
  const server = createServer((socket) => socket.destroy());
  writeFileSync(join(directory, "lock", `${id}.leases`), '{"pid":4711}\n');
  await once(server.listen(join(directory, "lock", `${id}.guest`)), "listening");
  onTestFinished(() => void server.close());
  return () => once(server.close(), "close");
}

async function usedDirectory(): Promise<string> {
  const directory = temporaryDirectory();
  await (await engineIn(directory)).close();
  return directory;
}

describe.skipIf(process.platform !== "linux")(
  "a process older than 0.6.0 (needs Unix sockets)",
  () => {
    it.each([
      { release: "0.2.0", id: "0123456789abcdef" },
      { release: "0.3.0", id: "g0123456789abcdef" },
      { release: "0.4.0 or 0.5.0", id: "g123456789abcdefx" },
    ])("keeps an engine from starting while it lives: $release", async ({ id }) => {
      const directory = await usedDirectory();
      const leave = await oldGuestIn(directory, id);
      await expect(SharedEngine.start(directory)).rejects.toMatchObject(refusal);
      await expect(EmbeddedEngine.start(directory)).rejects.toThrow("process 4711 uses");
      await leave();
      // A process that exits with leases leaves an empty file in place of its socket.
      writeFileSync(join(directory, "lock", `${id}.guest`), "");
      await (await SharedEngine.start(directory)).close();
    });

    it("is not joined as the host", async () => {
      const directory = temporaryDirectory();
      await engineIn(directory);
      const path = join(directory, "lock/holder");
      const { localDisk: _, ...old } = JSON.parse(readFileSync(path, "utf8"));
      writeFileSync(path, JSON.stringify(old));
      await expect(SharedEngine.start(directory, { mayHost: false })).rejects.toMatchObject(
        refusal,
      );
      await expect(SharedEngine.start(directory)).rejects.toMatchObject(refusal);
    });

    it("is not admitted as a guest, and holds up neither other guests nor a takeover", async () => {
      const directory = temporaryDirectory();
      const errors: string[] = [];
      const logger = { ...silentLogger, error: (line: string) => errors.push(line) };
      const host = await engineIn(directory, { logger });
      await using first = await SharedEngine.start(directory);
      await using second = await SharedEngine.start(directory);
      await oldGuestIn(directory);
      // Every release asks this before it counts as started.
      const link = await openGuestLink(join(directory, "lock"));
      await using old = link.client(500);
      onTestFinished(() => link.close());
      await expect(old.refresh({ timeoutMs: 1_000 })).rejects.toThrow(advice);
      expect(errors).toEqual([expect.stringMatching(advice)]);
      await first.client().put("before", "1");
      await host.close();
      for (const guest of [first, second]) {
        await guest.client().put("after", "2", { timeoutMs: 20_000 });
        await expect.poll(() => guest.host).toBeDefined();
      }
    });

    it("is not what 0.6.0 takes this release for", async () => {
      const directory = temporaryDirectory();
      await using _ = await SharedEngine.start(directory);
      const lock = join(directory, "lock");
      expect(readdirSync(lock)).toContainEqual(expect.stringMatching(/^g[0-9a-f]{15}y\.guest$/));
      expect(JSON.parse(readFileSync(join(lock, "holder"), "utf8"))).toMatchObject({
        readsRenewalFiles: true,
        localDisk: expect.any(Boolean),
      });
    });
  },
);

// @group processes quick
import { once } from "node:events";
import { readdirSync, readFileSync, renameSync } from "node:fs";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import type { AbstractKvClient } from "../../src/client/api/kv/abstract-kv-client.ts";
import type { BackendClient } from "../../src/client/api/kv/backend-client.ts";
import { EmbeddedEngine, EngineError, SharedEngine } from "../../src/index.ts";
import { openGuestLink } from "../../src/member/server/local/guest-link.ts";
import { SharedClient } from "../../src/member/server/local/shared-client.ts";
import { encodePut } from "../../src/wire/codec/put-command.ts";
import { Slab } from "../../src/wire/codec/slab.ts";
import { scratchFolder, small } from "./engine-processes.ts";

/**
 * Proxies the host's socket and drops the response to the first write of `key`, as a dying host
 * would.
 */
async function loseResponse(dataDir: string, host: EmbeddedEngine, key: string): Promise<void> {
  const [name, real] = [join(dataDir, "lock/node"), join(dataDir, "real")];
  const applied = host.client().watch(key);
  await applied.ready();
  let hasLost = false;
  const proxy = createServer((guest) => {
    const upstream = connect(real).on("error", () => guest.destroy());
    guest.on("error", () => undefined).on("close", () => upstream.destroy());
    upstream.pipe(guest);
    guest.on("data", (bytes) => {
      upstream.write(bytes);
      if (hasLost || !bytes.includes(key)) return;
      hasLost = true;
      upstream.unpipe(guest);
      void applied.next().then(() => guest.destroy());
    });
  });
  onTestFinished(() => void proxy.close());
  await once(proxy.listen(`${real}.proxy`), "listening");
  renameSync(name, real);
  renameSync(`${real}.proxy`, name);
}

describe.skipIf(process.platform === "win32")(
  "a write through a SharedEngine (needs Unix signals)",
  () => {
    it.each([
      { settings: {}, result: true },
      { settings: { exactlyOnce: false }, result: "OUTCOME_UNKNOWN" },
    ])(
      "results in $result if its response is lost and the guest process uses the settings $settings",
      async ({ settings, result }) => {
        const dataDir = scratchFolder();
        await using host = await EmbeddedEngine.start(dataDir, small);
        await loseResponse(dataDir, host, "the-seat");
        await using guest = await SharedEngine.start(dataDir, settings);
        const swapped = guest.client().compareAndSwap("the-seat", undefined, "anna");
        expect(await swapped.catch(({ code }) => code)).toBe(result);
        expect((await host.client().range("the-seat")).entries).toMatchObject([{ version: 1 }]);
      },
    );

    it("skips the session if it is repeatable, but never overtakes an earlier write", async () => {
      const dataDir = scratchFolder();
      await using host = await EmbeddedEngine.start(dataDir, small);
      await using guest = await SharedEngine.start(dataDir);
      const client = guest.client() as unknown as BackendClient;
      const repeatable = (value: string) => {
        const command = encodePut(new Slab(), Buffer.from("key"), Buffer.from(value));
        return client.write(command, () => undefined, { isRepeatable: true });
      };
      await repeatable("first");
      expect(await host.client().query({ kind: "leaseList" })).toMatchObject({ ids: [] });
      await Promise.all([client.put("key", "second"), repeatable("third")]);
      expect(await client.getString("key")).toBe("third");
    });

    it.each([
      { code: "CLOSED", outcome: "rejected", result: "written" },
      { code: "CLOSED", outcome: "unknown", result: "CLOSED" },
      { code: "OUTCOME_UNKNOWN", outcome: "unknown", result: "OUTCOME_UNKNOWN" },
      { code: "STORAGE_IO_ERROR", outcome: "unknown", result: "STORAGE_IO_ERROR" },
    ] as const)(
      "is applied once if the host's own engine fails it with $code ($outcome)",
      async ({ code, outcome, result }) => {
        const dataDir = scratchFolder();
        await using next = await EmbeddedEngine.start(dataDir, small);
        const carry: AbstractKvClient["carry"] = async (command) => {
          if (outcome === "unknown") await next.client().carry(command);
          throw new EngineError(code, "the engine has ended", { outcome });
        };
        const place = {
          hosted: { carry } as AbstractKvClient,
          isClosed: false,
          exactlyOnce: true,
          hold: () => undefined,
        };
        const link = await openGuestLink(join(dataDir, "lock"));
        onTestFinished(() => link.close());
        await using client = new SharedClient(place, link.client(5_000));

        const put = client.put("key", "value");
        expect(
          await put.then(
            () => "written",
            (error) => error.code,
          ),
        ).toBe(result);
        expect((await next.client().range("key")).entries).toMatchObject([{ version: 1 }]);
      },
    );
  },
);

describe.skipIf(process.platform === "win32")(
  "leases that are tied to a process (needs Unix signals)",
  () => {
    it("are only those that have a generated ID and are kept alive by the process", async () => {
      const dataDir = scratchFolder();
      await using engine = await SharedEngine.start(dataDir, small);
      const client = engine.client();
      await client.grantLease(60_000, { keepAlive: false });
      // Another process may be using the same ID by the time this process is found dead.
      await client.grantLease(60_000, { id: 4711 });
      const own = await client.grantLease(60_000);
      const list = readdirSync(join(dataDir, "lock")).find((name) => name.endsWith(".leases"))!;
      expect(readFileSync(join(dataDir, "lock", list), "utf8").match(/^\d+$/gm)).toEqual([
        `${own.id}`,
      ]);
    });
  },
);

import { describe, expect, it, vi } from "vitest";
import { testEngine } from "../../../test/jobs/engine-bed.ts";
import type { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import { queue } from "../../jobs/index.ts";
import type { ConsoleLevel } from "../api-types.ts";
import { webExchange } from "../http/web-exchange.ts";
import { Site } from "../site.ts";
import { clientStore } from "../store/client-store.ts";
import { answer, type Call, type ConsoleAdmin, type StoreContext } from "./call.ts";
import { STORE_CALLS } from "./calls.ts";

const fields = { name: "mail", id: "a", state: "waiting", paused: true, signal: "go", value: "" };
const body = JSON.stringify({ ...fields, key: "aw==", modRevision: 0 });
const headers = { "content-type": "application/json", "x-d-engine-console": "1" };

const writes: Readonly<Record<string, Call<StoreContext>>> = {
  ...Object.fromEntries(
    [
      "pause-queue",
      "send-signal",
      "remove-job",
      "remove-jobs",
      "pause-schedule",
      "remove-schedule",
      "put",
      "compact",
    ].map((path) => [path, STORE_CALLS.get(`/api/${path}`)!]),
  ),
  transfer: answer("full", (_, { withAdmin }) => withAdmin((admin) => admin.transferLeadership(1))),
  remove: answer("full", (_, { withAdmin }) => withAdmin((admin) => admin.removeMember(1))),
};

/** Makes every write with the label `from`, through a guard that admits everything. */
async function writeAll(level: ConsoleLevel, from: ConsoleLevel) {
  const { client } = await testEngine();
  await queue(client, "mail").add(1, { id: "a" });
  await queue(client, "mail").schedule("a", "0 0 1 1 *", 1);
  const revision = async () => (await client.range({ prefix: "" })).revision;
  const change = vi.fn(async () => ({}));
  const admin = { compact: change, transferLeadership: change, removeMember: change };
  const context: StoreContext = {
    store: clientStore(client as AbstractKvClient),
    withAdmin: (use) => use(admin as unknown as ConsoleAdmin),
  };
  const guard = { names: "any", admit: () => ({ ...context, level }), logger: console } as const;
  const before = await revision();
  const allowed: string[] = [];
  for (const [path, call] of Object.entries(writes)) {
    const site = new Site({ html: "", assets: new Map() }, new Map([[path, { ...call, from }]]));
    const request = new Request("http://localhost/", { method: "POST", headers, body });
    const { status } = await new Promise<Response>((respond) =>
      site.answer(webExchange(request, respond), path, guard),
    );
    expect([200, 403]).toContain(status);
    if (status === 200) allowed.push(path);
  }
  return { allowed, hasWritten: (await revision()) > before, changes: change.mock.calls.length };
}

describe("the site that serves every kind of console", () => {
  it.each([
    { level: "readOnly", from: "readOnly" },
    { level: "readOnly", from: "full" },
    { level: "status", from: "status" },
    { level: "full", from: "readOnly" },
  ] as const)(
    "cannot write at the level $level in a call labeled $from",
    async ({ level, from }) => {
      expect(await writeAll(level, from)).toEqual({ allowed: [], hasWritten: false, changes: 0 });
    },
  );

  it("writes if both the level and the label allow it", async () => {
    const allowed = Object.keys(writes);
    expect(await writeAll("full", "full")).toEqual({ allowed, hasWritten: true, changes: 3 });
  });
});

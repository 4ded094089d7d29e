// @group interop
import { getEventListeners } from "node:events";
import { chmodSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import pg from "pg";
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import {
  hasPostgres,
  type PostgresServer,
  startPostgres,
} from "../../../bench/peers/postgres-server.ts";
import { relay } from "../../../examples/postgres-outbox/relay.ts";
import { EmbeddedEngine, SharedEngine } from "../../../src/index.ts";
import { type Queue, queue } from "../../../src/jobs/index.ts";
import { temporaryDirectory } from "../../../test/host/engine-in.ts";
import { Program, ROOT } from "../../harness/index.ts";
import { reportSkipped } from "./foreign-client.ts";

const pathOf = (name: string) => join(ROOT, "examples/postgres-outbox", name);
const textOf = (name: string) => readFileSync(pathOf(name), "utf8");
const range = (count: number) => Array.from({ length: count }, (_, at) => at);

it("docs/sql.md shows the tested code, whose relay has under 40 lines", () => {
  const page = textOf("../../docs/sql.md");
  for (const name of ["outbox.sql", "relay.ts"])
    expect(page).toContain(`\n${textOf(name)}\`\`\`\n`);
  expect(page).toContain(`\n${textOf("main.ts").trimEnd().split("\n").at(-1)}\n`);
  expect(textOf("relay.ts").trimEnd().split("\n").length).toBeLessThan(40);
});

const isSkipped = !hasPostgres();
if (isSkipped) reportSkipped("a Postgres outbox", "needs Postgres (Debian: postgresql)");

describe.skipIf(isSkipped)("examples/postgres-outbox", () => {
  let folder: string;
  let postgres: PostgresServer;
  let url: string;
  let pool: pg.Pool;

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), "outbox-"));
    // Postgres may run as another user.
    chmodSync(folder, 0o755);
    postgres = await startPostgres(join(folder, "postgres"));
    url = new URL("postgres", postgres.url).href;
    // No connection stays idle, so the crash of the server breaks none.
    pool = new pg.Pool({ connectionString: url, maxUses: 1 });
  });
  beforeEach(() => pool.query(`DROP TABLE IF EXISTS outbox; ${textOf("outbox.sql")}`));
  afterAll(async () => {
    await pool?.end();
    await postgres?.[Symbol.asyncDispose]();
    rmSync(folder, { recursive: true });
  });

  const insert = (jobs: readonly unknown[], name = "mails") =>
    pool.query("INSERT INTO outbox (queue, job) SELECT $1, jsonb_array_elements($2)", [
      name,
      JSON.stringify(jobs),
    ]);
  const insertData = (all: readonly unknown[]) => insert(all.map((data) => ({ data })));
  const rows = async () => (await pool.query("SELECT * FROM outbox ORDER BY position")).rows;
  const untilRows = (count: number) =>
    expect.poll(async () => (await rows()).length, { interval: 10 }).toBe(count);
  const waiting = async (jobs: Queue) =>
    (await jobs.list("waiting", { limit: 1_000 })).jobs.map(({ data }) => data);

  /** A queue in memory, whose relays run in this process until the test ends. */
  async function inMemory(options = {}) {
    const engine = await EmbeddedEngine.startInMemory();
    const logged = vi.spyOn(console, "error").mockImplementation(() => undefined);
    const mails = queue(engine.client(), "mails", options);
    const stop = new AbortController();
    const relays: Promise<unknown>[] = [];
    onTestFinished(async () => {
      stop.abort();
      const ends = await Promise.all(relays);
      await engine.close();
      logged.mockRestore();
      for (const end of ends) expect(end).toMatchObject({ name: "AbortError" });
    });
    const start = () => {
      relays.push(relay(engine.client(), mails, url, stop.signal).catch((error) => error));
    };
    return { mails, logged, start, signal: stop.signal };
  }

  it("runs the job of a commit, but not of a rollback, and stops cleanly", async () => {
    const command = [process.execPath, pathOf("main.ts"), url, temporaryDirectory()];
    await using main = new Program(command);
    await insertData(["ann"]);
    await main.says(/mail to ann/);
    const add = (to: string) =>
      `INSERT INTO outbox (queue, job) VALUES ('mails', '{"data":"${to}"}')`;
    await pool.query(`BEGIN; ${add("bob")}; ROLLBACK; BEGIN; ${add("cy")}; COMMIT`);
    await main.says(/mail to cy/);
    const stdout = "mail to ann\nmail to cy\n";
    expect(await main.kill("SIGTERM")).toMatchObject({ status: 0, stdout, stderr: "" });
  });

  it("adds each job once and in order, wherever two relays are killed", async () => {
    const dataDir = temporaryDirectory();
    const program = join(import.meta.dirname, "outbox-relay-main.ts");
    const killedAt = async (point: string) => {
      await using child = new Program([process.execPath, program, url, dataDir, point]);
      expect(await child.exited).toMatchObject({ signal: "SIGKILL", stderr: "" });
    };
    await insertData(range(900));
    for (const point of ["read", "committing", "committed", "deleted"])
      await Promise.all([killedAt(point), killedAt(point)]);

    await using engine = await SharedEngine.start(dataDir);
    const [mails, stop] = [queue(engine.client(), "mails"), new AbortController()];
    const last = relay(engine.client(), mails, url, stop.signal);
    await untilRows(0).finally(() => stop.abort());
    await expect(last).rejects.toMatchObject({ name: "AbortError" });
    expect(await waiting(mails)).toEqual(range(900));
  });

  it("adds nothing for a relay that stalls until its jobs are long gone", async () => {
    const { mails, start } = await inMemory();
    const resumed = Promise.withResolvers<void>();
    const addMany = mails.addMany.bind(mails);
    const adds = vi.spyOn(mails, "addMany");
    adds.mockImplementationOnce((...given) => resumed.promise.then(() => addMany(...given)));
    await insertData(["ann"]);
    start();
    await expect.poll(() => adds).toHaveBeenCalledOnce();
    start();
    await untilRows(0);
    expect(await mails.cancelAll("waiting")).toBe(1);
    await expect.poll(() => adds).toHaveBeenCalledTimes(3);
    resumed.resolve();
    // Its transaction conflicts, and runs again.
    await expect.poll(() => adds).toHaveBeenCalledTimes(4);
    expect(await waiting(mails)).toEqual([]);
  });

  it("keeps a row that commits after a later one", async () => {
    const { mails, start } = await inMemory();
    start();
    const slow = await pool.connect();
    onTestFinished(() => slow.release());
    await slow.query(`BEGIN; INSERT INTO outbox (queue, job) VALUES ('mails', '{"data":"slow"}')`);
    await insertData(["fast"]);
    await untilRows(0);
    await slow.query("COMMIT");
    await untilRows(0);
    expect(await waiting(mails)).toEqual(["fast", "slow"]);
  });

  it("sets invalid rows aside, splits large batches, and leaves other queues' rows", async () => {
    const check = (data: unknown) => (data === "bad" ? JSON.parse("bad") : data);
    const { mails, start } = await inMemory({ check });
    const large = range(20).map((at) => String(at).padEnd(900_000));
    await insert([{ data: 1 }], "other");
    await insert([{ data: 2 }, { data: "bad" }, null, { data: 3, attempts: 0 }, { data: 4 }]);
    await insertData(["x".repeat(2_000_000), ...large]);
    start();
    await expect.poll(async () => (await pool.query("SELECT 1 FROM outbox")).rowCount).toBe(5);
    expect((await rows()).map(({ error }) => error)).toEqual([
      null,
      ...["check", "jobs[0]", "attempts", "limit"].map((word) => expect.stringContaining(word)),
    ]);
    expect((await mails.counts()).waiting).toBe(22);
  });

  it("fills a full queue as it gets room", async () => {
    const { mails, logged, start, signal } = await inMemory();
    await mails.configure({ jobsMax: 5 });
    await insertData(range(8));
    start();
    await expect.poll(() => logged.mock.calls[0]).toMatchObject([{ code: "RATE_LIMITED" }]);
    expect(await waiting(mails)).toEqual(range(5));
    await mails.cancelAll("waiting");
    await untilRows(0);
    expect(await waiting(mails)).toEqual([5, 6, 7]);
    expect(getEventListeners(signal, "abort")).toHaveLength(1);
  });

  it("waits without queries, and continues after a crash of Postgres", async () => {
    const { mails, logged, start } = await inMemory();
    await insertData(["before"]);
    start();
    const idle = `SELECT pid FROM pg_stat_activity WHERE query LIKE 'SELECT array_agg%'
      AND state = 'idle' AND state_change < now() - interval '300 ms'`;
    const idlePids = async () => (await pool.query(idle)).rows.map(({ pid }) => pid);
    await expect.poll(idlePids).toHaveLength(1);
    const [killed] = await idlePids();
    // The server then ends all its processes, and recovers from its log.
    process.kill(killed, "SIGKILL");
    await expect.poll(() => logged).toHaveBeenCalled();
    await expect.poll(async () => (await idlePids()).some((pid) => pid !== killed)).toBe(true);
    await insertData(["after"]);
    await untilRows(0);
    expect(await waiting(mails)).toEqual(["before", "after"]);
  });
});

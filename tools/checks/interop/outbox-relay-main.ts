// Runs the relay of examples/postgres-outbox, and kills itself at the given point of its first batch.

import pg from "pg";
import { relay } from "../../../examples/postgres-outbox/relay.ts";
import { SharedEngine } from "../../../src/index.ts";
import { queue } from "../../../src/jobs/index.ts";

const [url = "", dataDir = "", fatalPoint] = process.argv.slice(2);

function pass(point: "read" | "committing" | "committed" | "deleted"): void {
  if (point === fatalPoint) process.kill(process.pid, "SIGKILL");
}

const { query } = pg.Client.prototype;
let hasRead = false;
async function watchedQuery(this: pg.Client, sql: string, values: unknown[]): Promise<unknown> {
  const isCleanup = hasRead && sql.startsWith("DELETE");
  if (isCleanup) pass("committed");
  const result: unknown = await Reflect.apply(query, this, [sql, values]);
  if (isCleanup) pass("deleted");
  if (sql.startsWith("SELECT")) {
    hasRead = true;
    pass("read");
  }
  return result;
}
Object.assign(pg.Client.prototype, { query: watchedQuery });

const engine = await SharedEngine.start(dataDir);
const mails = queue(engine.client(), "mails");
const addMany = mails.addMany.bind(mails);
mails.addMany = (...given) =>
  addMany(...given).finally(() => setImmediate(() => pass("committing")));
await relay(engine.client(), mails, url, new AbortController().signal);

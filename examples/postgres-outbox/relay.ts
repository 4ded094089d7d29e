import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { type CoordinationClient as Client, transact } from "d-engine/coordination";
import type { Queue } from "d-engine/jobs";
import pg from "pg";

const oldest = `SELECT array_agg(id)::text AS ids, json_agg(job ORDER BY position) AS jobs FROM
  (SELECT * FROM outbox WHERE queue = $1 AND error IS NULL ORDER BY position LIMIT $2) AS batch`;
const setAside = "UPDATE outbox SET error = $2 WHERE id = ANY($1)";
const tcp = { keepAlive: true, keepAliveInitialDelayMillis: 10_000 };

export async function relay(client: Client, queue: Queue, url: string, signal: AbortSignal) {
  const key = `outbox/${queue.name}`; // lists the rows that last became jobs
  async function drain(db: pg.Client) {
    let batch = { ids: "{}", jobs: [] };
    for (let size = 127; batch.ids && !signal.aborted; size = Math.min(2 * size + 1, 127))
      await transact(client, async (tx) => {
        await db.query("DELETE FROM outbox WHERE id = ANY($1)", [await tx.getString(key)]);
        [batch] = (await db.query(oldest, [queue.name, size])).rows;
        await queue.addMany(batch.jobs ?? [], { tx });
        if (batch.ids) tx.put(key, batch.ids);
      }).catch(async (error) => {
        if (size === 1 && error.code !== "INVALID_REQUEST") throw error;
        if (size === 1) await db.query(setAside, [batch.ids, error.message]);
        size = 0; // the next batch is a single row
      });
  }
  for (; ; await sleep(1_000, null, { signal })) {
    const db = new pg.Client({ connectionString: url, ...tcp }).on("error", console.error);
    try {
      await db.connect();
      await db.query("LISTEN outbox");
      for (;;) await Promise.all([once(db, "notification", { signal }), drain(db)]);
    } catch (error) {
      if (!signal.aborted) db.emit("error", error); // logs it, and ends the wait of `once`
    }
    await db.end();
  }
}

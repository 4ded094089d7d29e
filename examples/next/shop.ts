import { setTimeout as sleep } from "node:timers/promises";
import { schedule } from "d-engine/coordination";
import { runInBackground, startEngine } from "d-engine/framework";
import { queue } from "d-engine/jobs";

export const engine = await startEngine(process.env.DATA_DIR ?? "./data");
export const orders = queue<{ item: string }, string>(engine.client(), "orders");

function startWork(): void {
  orders.work(async (job) => {
    await job.step("charge", () => console.log(`charged for ${job.data.item}`));
    await job.step("pack", async () => {
      console.log(`packing ${job.data.item}`);
      await sleep(1_000);
    });
    return `shipped ${job.data.item}`;
  });
  // Each run happens in only one of the server's processes.
  schedule(engine.client(), "cleanup", process.env.CLEANUP ?? "0 3 * * *", ({ at }) => {
    console.log(`cleaning up for ${at.toISOString()}`);
  });
}

// In development, a request to this route makes Next.js load your edits.
await runInBackground("shop", startWork, { reloadRoute: "/admin" });

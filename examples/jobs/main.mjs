/**
 * Sends receipts in the background. Each order is stored together with its job. The first worker
 * process is killed in the middle of a job, and a second one takes over.
 *
 *     node examples/jobs/main.mjs [DIRECTORY]
 */
import { fork } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { SharedEngine } from "d-engine";
import { transact } from "d-engine/coordination";
import { PermanentFailure, queue } from "d-engine/jobs";

const [directory = "./data/jobs", role] = process.argv.slice(2);

const engine = await SharedEngine.start(directory); // every process opens the same directory
const client = engine.client();
/** @type {import("d-engine/jobs").Queue<{ order: string, address: string }, void>} */
const receipts = queue(client, "receipts");

if (role === undefined) {
  const ids = [];
  for (const address of ["anna@example.com", "no address", "bert@example.com"]) {
    const order = randomUUID();
    await transact(client, async (tx) => {
      tx.put(`orders/${order}`, "paid");
      await receipts.add({ order, address }, { id: order, tx });
    });
    ids.push(order);
  }

  const program = fileURLToPath(import.meta.url);
  await once(fork(program, [directory, "crashing"]), "exit");
  const worker = fork(program, [directory, "healthy"]);
  await Promise.allSettled(ids.map((id) => receipts.result(id)));
  worker.kill("SIGTERM");
  await once(worker, "exit");

  for (const id of ids) {
    const job = await receipts.get(id);
    console.log(
      `${job?.data.address}: ${job?.state}, order ${await client.getString(`orders/${id}`)}`,
    );
  }
  await engine.close();
} else {
  process.once("SIGTERM", () => engine.close()); // waits for the running jobs
  receipts.work(
    async (job) => {
      const { order, address } = job.data;
      // A job can run more than once. Give a real mail service `job.idempotencyKey`.
      console.log(`the ${role} worker mails ${address}, attempt ${job.attempt}`);
      if (role === "crashing") process.kill(process.pid, "SIGKILL");
      if (!address.includes("@")) throw new PermanentFailure("invalid address"); // no retries
      // This write commits together with the job's completion, exactly once.
      job.onComplete((tx) => tx.put(`orders/${order}`, "confirmed"));
    },
    { onError: (error) => console.log(`a job failed: ${error}`) },
  );
}

/**
 * Two processes serve the same API and transfer money between two accounts in opposite directions.
 * Each request locks both accounts, so no update is lost and nothing deadlocks.
 *
 *     node examples/fastify-redlock/main.mjs [DIRECTORY]
 */
import cluster from "node:cluster";
import { once } from "node:events";
import { SharedEngine } from "d-engine";
import { enginePlugin } from "d-engine/adapters/fastify";
import { Redlock } from "d-engine/adapters/redlock";
import fastify from "fastify";

const directory = process.argv[2] ?? "./data/fastify-redlock";
const start = () => SharedEngine.start(directory);

if (cluster.isPrimary) {
  const engine = await start();
  const client = engine.client();
  for (const name of ["anna", "bert"]) await client.put(`balance/${name}`, "100");
  const workers = ["/anna/bert", "/bert/anna"].map((path) => cluster.fork({ TRANSFER: path }));
  await Promise.all(workers.map((worker) => once(worker, "exit")));
  const balances = ["anna", "bert"].map((name) => client.getString(`balance/${name}`));
  console.log("balances:", (await Promise.all(balances)).join(" and "));
  await engine.close();
} else {
  const app = fastify();
  await app.register(enginePlugin, { start }); // adds app.engine, and closes it with the app
  const engine = /** @type {SharedEngine} */ (app.getDecorator("engine"));
  const client = engine.client();
  const redlock = new Redlock(client, { retryCount: -1, retryDelay: 20, retryJitter: 10 });

  app.post("/:from/:to", async (request) => {
    const { from, to } = /** @type {{ from: string, to: string }} */ (request.params);
    return await redlock.using([from, to], 5_000, async () => {
      const paid = Number(await client.getString(`balance/${from}`)) - 1;
      const received = Number(await client.getString(`balance/${to}`)) + 1;
      await client.put(`balance/${from}`, String(paid));
      await client.put(`balance/${to}`, String(received));
      return { paid, received };
    });
  });

  const url = process.env.TRANSFER ?? "";
  const transfers = Array.from({ length: 10 }, () => {
    return app.inject({ method: "POST", url });
  });
  const answers = await Promise.all(transfers);
  console.log(`${answers.filter(({ statusCode }) => statusCode === 200).length} transfers`);
  await app.close();
  cluster.worker?.disconnect();
}

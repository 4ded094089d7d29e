import cluster from "node:cluster";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { isEngineError, SharedEngine } from "d-engine";
import { records, runAsLeader, schedule, transact } from "d-engine/coordination";

const [directory = "./data/bank", port = "8080"] = process.argv.slice(2);
const engine = await SharedEngine.start(directory);
const client = engine.client();

const accounts = records(client, "accounts/");
const transfers = records(client, "transfers/");
const outbox = records(client, "outbox/");

for (const name of ["ann", "bob", "cy"]) {
  await accounts.update(name, (account) => account ?? { cents: 10_000 });
}

/**
 * Moves money once per `id`, so that a caller who got no response can simply send it again.
 * @param {any} order
 */
function transfer({ id, from, to, cents }) {
  return transact(client, async (tx) => {
    if (await transfers.in(tx).get(id)) return "done";
    const [payer, payee] = [await accounts.in(tx).get(from), await accounts.in(tx).get(to)];
    if (!payer || !payee || from === to) return "no such pair of accounts";
    if (!Number.isInteger(cents) || cents < 1 || cents > payer.cents) return "invalid amount";
    accounts.in(tx).put(from, { cents: payer.cents - cents });
    accounts.in(tx).put(to, { cents: payee.cents + cents });
    transfers.in(tx).put(id, { from, to, cents });
    outbox.in(tx).put(id, `${cents} cents for ${to}`);
    return "done";
  });
}

const server = createServer(async (request, response) => {
  try {
    const isTransfer = request.method === "POST";
    const result = isTransfer ? await transfer(await json(request)) : await accounts.list();
    response.end(JSON.stringify(result));
  } catch (error) {
    const isOurs = isEngineError(error) && error.code !== "INVALID_REQUEST";
    response.writeHead(isOurs ? 503 : 400).end(String(error));
  }
});
server.listen(Number(port), "127.0.0.1", () => console.log(`worker ${process.pid} is ready`));

// Stop taking requests, then the schedule and the leader, then leave the cluster.
const stop = () => {
  // close() alone would wait forever for busy keep-alive clients.
  server.prependListener("request", (_, response) => response.setHeader("Connection", "close"));
  setTimeout(() => server.closeAllConnections(), 5_000).unref();
  server.close(() => engine.close().then(() => cluster.worker?.disconnect()));
};
process.once("SIGTERM", stop).once("SIGINT", stop);

schedule(client, "audit", "* * * * * *", async ({ at }) => {
  const { entries } = await accounts.list();
  const cents = entries.reduce((sum, { value }) => sum + value.cents, 0);
  console.log(`audit of ${at.toISOString()}: ${cents} cents`);
});

// If the leader dies between sending a receipt and deleting it, the next one sends it again.
await runAsLeader(client, "receipts", async ({ signal }) => {
  console.log(`worker ${process.pid} sends the receipts`);
  /** @param {{ key: string, value: string }} receipt */
  const send = async ({ key, value }) => {
    console.log(`receipt ${key}: ${value}`);
    await outbox.delete(key);
  };
  const { entries, revision } = await outbox.list();
  for (const entry of entries) await send(entry);
  for await (const event of outbox.watch({ fromRevision: revision + 1, signal })) {
    if (event.kind === "put") await send(event);
  }
});

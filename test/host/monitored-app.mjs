// One process of an application that serves its job metrics itself. Reports its port and its role.
import { createServer } from "node:http";
import { Queue, setDefaultBackendFactory, Worker } from "bullmq";
import { bullmqBackend } from "../../lib/adapters/bullmq.cjs";
import { jobMetrics } from "../../lib/console.cjs";
import { schedule } from "../../lib/coordination.cjs";
import { SharedEngine } from "../../lib/index.cjs";
import { queue } from "../../lib/jobs.cjs";

const [dataDir, adminListen] = process.argv.slice(2);
const ignore = () => undefined;
const refuse = () => Promise.reject(new Error("status 401"));
const logger = { info: ignore, warn: ignore, error: ignore };
const engine = await SharedEngine.start(dataDir, {
  adminListen,
  logger,
  segmentBytes: 4 * 1024 * 1024,
});
const client = engine.client();
setDefaultBackendFactory(bullmqBackend(client));

const [broken, healthy] = [queue(client, "broken"), queue(client, "healthy")];
const bulls = new Queue("healthy", { connection: {} });
const parts = [
  broken.work(refuse),
  healthy.work((job) => job.data % 2 === 0 || job.sleep("trial", 86_400_000)),
  new Worker("healthy", async () => 1, { connection: {} }).on("error", ignore),
  schedule(client, "report", "* * * * * *", refuse),
];
await broken.addMany([1, 2, 3, 4, 5].map((data) => ({ data, attempts: 25 })));
await queue(client, "forgotten").add(1);
let added = 0;
const adding = setInterval(
  () => void Promise.allSettled([healthy.add(added++), bulls.add("mail", {})]),
  500,
);

const server = createServer((_, response) =>
  jobMetrics(engine).then(
    (text) => response.setHeader("content-type", "text/plain").end(text),
    (error) => response.writeHead(503).end(error.message),
  ),
);
server.listen(0, "127.0.0.1", () =>
  process.send({ port: server.address().port, isHost: engine.host.isSelf }),
);
process.on("disconnect", () => process.exit());
process.on("message", async () => {
  clearInterval(adding);
  await Promise.all(parts.map((part) => part.close()));
  process.send("idle");
});

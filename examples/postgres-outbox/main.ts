// Moves the rows of an outbox to the queue "mails", and prints their jobs. See docs/sql.md.
//
//   psql "$DATABASE_URL" -f outbox.sql
//   node main.ts "$DATABASE_URL" ./data
//   psql "$DATABASE_URL" -c "INSERT INTO outbox (queue, job) VALUES ('mails', '{\"data\": \"ann\"}')"
import { SharedEngine } from "d-engine";
import { runAsLeader } from "d-engine/coordination";
import { queue } from "d-engine/jobs";
import { relay } from "./relay.ts";

const [url, dataDir = "./data"] = process.argv.slice(2);
if (url === undefined) throw new Error("usage: node main.ts DATABASE_URL [DATA_DIR]");

const engine = await SharedEngine.start(dataDir);
const client = engine.client();
const mails = queue(client, "mails");
for (const name of ["SIGINT", "SIGTERM"]) process.once(name, () => void engine.close());

mails.work((job) => console.log("mail to", job.data));
await runAsLeader(client, "outbox/mails", ({ signal }) => relay(client, mails, url, signal));

import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { buffer } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { isEngineError, SharedEngine } from "d-engine";
import { records, transact } from "d-engine/coordination";
import { PermanentFailure, queue } from "d-engine/jobs";

const [directory = "./data/uploads", port = "3000", deadlineMs = "60000"] = process.argv.slice(2);
const page = readFileSync(`${import.meta.dirname}/page.html`);
const client = (await SharedEngine.start(directory)).client();
const uploads = records(client, "uploads/"); // the key is USER/DATE_RANDOM, and is the job's id too
const jobs = queue(client, "uploads", { defaults: { attempts: 10, backoff: { fixedMs: 300 } } });

/** @type {(tx: import("d-engine/coordination").Transaction, id: string, what: string) => unknown} */
const log = async (tx, id, what) => {
  const upload = await uploads.in(tx).get(id);
  uploads.in(tx).put(id, { ...upload, history: [...upload.history, what] });
};

/** @param {import("d-engine/jobs").Job<unknown>} job */
async function handle(job) {
  /** @type {(name: string, work: () => unknown) => Promise<unknown>} */
  const step = (name, work) => job.step(name, work, { onComplete: (tx) => log(tx, job.id, name) });
  await step("scanned", async () => {
    for (let percent = 10; percent <= 100; percent += 10) {
      await sleep(100, undefined, { signal: job.signal }); // your work
      job.progress(percent);
      if (job.attempt === 1 && percent === 30) throw new Error("the scanner is flaky");
    }
    const text = await client.getString(`files/${job.id}`);
    if (text?.includes("virus")) throw new PermanentFailure("the file has a virus");
  });
  const verdict = await job.waitFor("verdict", { timeoutMs: Number(deadlineMs) });
  if (verdict === undefined) await step("expired", () => undefined);
  // A step's writes happen once, but a crash can repeat its work: this mail may go out twice.
  await step("mailed", () => console.log(`mail: ${job.id} is ${verdict ?? "expired"}`));
}
jobs.work(handle, { concurrency: 8, onFailed: (tx, job) => log(tx, job.id, "failed") });

/** @type {(...call: Parameters<import("node:http").RequestListener>) => Promise<unknown>} */
const serve = async (request, response) => {
  const reply = (status = 200, text = "") => response.writeHead(status).end(text);
  const [path, query] = String(request.url).split("?");
  const { user = "", name = "", id = "", cursor } = Object.fromEntries(new URLSearchParams(query));
  const route = `${request.method} ${path}`;
  const list = () => uploads.list({ prefix: `${user}/`, order: "descending", limit: 5, cursor });
  if (route === "GET /") return response.setHeader("Content-Type", "text/html").end(page);
  response.setHeader("Content-Type", "text/plain"); // errors may quote the request
  if (!/^\w{1,40}$/.test(user)) return reply(400, "user must be 1 to 40 of A-Z, a-z, 0-9, _");
  if (route === "GET /uploads") return reply(200, JSON.stringify(await list()));
  if (route === "POST /uploads") {
    if (!name || name.length > 100) return reply(400, "name must have 1 to 100 characters");
    if (!request.headers["content-length"]) return reply(411, "Content-Length is missing");
    if (Number(request.headers["content-length"]) > 1e5) return reply(413, "the limit is 100 kB");
    const file = await buffer(request);
    const at = new Date().toISOString();
    const id = `${user}/${at}_${crypto.randomUUID()}`;
    await transact(client, async (tx) => {
      tx.put(`files/${id}`, file);
      uploads.in(tx).put(id, { name, at, history: ["uploaded"] });
      await jobs.add(null, { id, tx });
    });
    return reply(201, id);
  }
  if (route === "POST /approve") {
    const isApproved = await transact(client, async (tx) => {
      const isOpen = (await uploads.in(tx).get(id))?.history.at(-1) === "scanned";
      const isSent = isOpen && (await jobs.send(id, "verdict", "approved", { tx }));
      if (isSent) await log(tx, id, "approved");
      return isSent;
    });
    return isApproved ? reply() : reply(409, "this upload is not waiting for approval");
  }
  if (route !== "GET /events") return reply(404, "there is no such route");
  const send = (data = {}) => response.write(`retry: 500\ndata: ${JSON.stringify(data)}\n\n`);
  const events = jobs.events();
  response.setHeader("Content-Type", "text/event-stream").on("close", () => events.return?.());
  await events.ready(); // before the first list, so that no change falls between the two
  send(await list());
  for await (const event of events) {
    if (event.kind !== "missed" && !event.id.startsWith(`${user}/`)) continue;
    send(event.kind === "progress" ? event : await list());
  }
  return response.end();
};
createServer((request, response) =>
  serve(request, response).catch((error) => {
    if (response.headersSent)
      response.destroy(); // the browser reconnects
    else response.writeHead(isEngineError(error, "INVALID_REQUEST") ? 400 : 503).end(`${error}`);
  }),
).listen(Number(port), "127.0.0.1", () => console.log(`${process.pid}: http://127.0.0.1:${port}`));

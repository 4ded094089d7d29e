// A chat whose answers survive a reload and a crash: node examples/agent/main.mjs [DIRECTORY] [PORT]
import cluster from "node:cluster";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { setTimeout as delay } from "node:timers/promises";
import { SharedEngine } from "d-engine";
import { queue } from "d-engine/jobs";

const [directory = "./agent-data", port = "3000"] = process.argv.slice(2);
const chats = queue((await SharedEngine.start(directory)).client(), "chats");

// Stands in for a language model. Like a real one, it may answer differently when asked again.
/** @param {string[]} messages */
async function* model(messages) {
  yield `Worker ${process.pid} has read ${messages.length} messages. You wrote:`;
  for (const word of String(messages.at(-1)).split(" ")) yield await delay(100, ` ${word}`);
}

/** @param {import("d-engine/jobs").Job<unknown>} job */
async function agent(job) {
  const messages = /** @type {string[]} */ ([]);
  for (let turn = 1; turn <= 100; turn++) {
    const question = await job.receive(`question-${turn}`, { timeoutMs: 86_400_000 });
    if (question === undefined) return;
    messages.push(String(question));
    job.emit(`\n\n> ${question}\n`);
    const answer = async () => {
      let text = "";
      for await (const token of model(messages)) {
        job.emit(token);
        text += token;
      }
      return text;
    };
    messages.push(await job.step(`answer-${turn}`, answer, { attempts: 3 }));
  }
}

/** @type {(...args: Parameters<import("node:http").RequestListener>) => Promise<unknown>} */
async function serve(request, response) {
  const { chat, text } = Object.fromEntries(new URL(`http://host${request.url}`).searchParams);
  if (!chat) return response.write(readFileSync(new URL("page.html", import.meta.url)));
  await chats.add(null, { id: chat, attempts: 25 });
  if (request.method === "POST")
    return response.writeHead((await chats.post(chat, text)) ? 204 : 410);
  const events = chats.output(chat, { after: request.headers["last-event-id"]?.toString() });
  response.writeHead(200, { "content-type": "text/event-stream" });
  response.on("close", () => events.return?.());
  if (response.destroyed) return;
  for await (const event of events)
    response.write(`id: ${event.cursor}\ndata: ${JSON.stringify(event)}\n\n`);
  return response.write("event: end\ndata:\n\n");
}

if (cluster.isWorker) chats.work(agent, { concurrency: 10 });
else {
  cluster.on("exit", () => cluster.fork()).fork();
  createServer(async (request, response) => {
    try {
      await serve(request, response);
      response.end();
    } catch (error) {
      console.error(error);
      response.destroy();
    }
  }).listen(Number(port), "127.0.0.1", () => console.log(`http://127.0.0.1:${port}`));
}

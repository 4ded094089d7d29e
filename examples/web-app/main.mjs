/**
 * Starts two processes of a web app and kills one, without the visitor noticing.
 *
 *     node examples/web-app/main.mjs [DIRECTORY]
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:net";
import { createInterface } from "node:readline";

const directory = process.argv[2] ?? "./data/web-app";
const file = new URL("app.mjs", import.meta.url).pathname;

/** Finds a free port. */
async function freePort() {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const address = server.address();
  server.close();
  return typeof address === "object" ? String(address?.port) : "3000";
}

async function start() {
  const child = spawn(process.execPath, [file, directory, await freePort()], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  const [url] = await once(createInterface(child.stdout), "line");
  return { child, url };
}

let cookie = "";
/**
 * @param {{ url: string }} app
 * @returns {Promise<{ status: number, greeting?: string, views?: number, report?: string }>}
 */
async function visit({ url }) {
  const response = await fetch(url, { headers: { cookie } });
  const { status } = response;
  cookie = response.headers.getSetCookie()[0]?.split(";")[0] ?? cookie;
  return response.ok ? Object.assign({ status }, await response.json()) : { status };
}

const first = await start();
const second = await start();
try {
  const [one, two] = [await visit(first), await visit(second)];
  console.log(`views: ${one.views} here, ${two.views} there`);
  console.log(`the report is the same in both: ${one.report === two.report}`);
  await fetch(`${second.url}/greeting/welcome`, { method: "PUT" });
  first.child.kill("SIGKILL");
  const { greeting, views } = await visit(second);
  console.log(`the first was killed; "${greeting}", views: ${views}`);
  let [status, requests] = [200, 4];
  for (; status === 200; requests++) ({ status } = await visit(second));
  console.log(`request ${requests} of this minute is answered with ${status}`);
} finally {
  first.child.kill("SIGKILL");
  second.child.kill();
}

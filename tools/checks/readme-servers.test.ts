// @group interop
import { once } from "node:events";
import { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { freePort, ROOT, spawnScript } from "../harness/index.ts";
import { readBlocks } from "./readme/pages.ts";

/* Runs the web servers that the manual prints. They never exit, so `readme.test.ts` cannot. */

const timeout = 120_000; // the machine may be busy

/** Saves the page's programs in a new folder, and moves their port and data there. */
async function prepare(page: string) {
  mkdirSync(join(ROOT, ".tmp"), { recursive: true });
  const folder = mkdtempSync(join(ROOT, ".tmp", "servers-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const port = await freePort();
  for (const { code, file, language } of readBlocks([page])) {
    const name = file ?? (language === "js" && code.includes(".listen(") && "server.mjs");
    if (name === false) continue;
    const moved = code
      .replace(/\b3000\b/, `${port}, "127.0.0.1"`)
      .replace('"pause", 10_000', '"pause", 100')
      .replace('"./data"', JSON.stringify(join(folder, "data")));
    writeFileSync(join(folder, name), moved);
  }
  return { folder, url: `http://127.0.0.1:${port}` };
}

function start(folder: string, file: string) {
  const { PORT, DATA_DIR, ...env } = process.env;
  const child = spawnScript({ script: join(folder, file), args: [], env, hasIpc: true });
  const exited = once(child, "close");
  let output = "";
  for (const stream of [child.stdout!, child.stderr!])
    stream.on("data", (text) => (output += text));
  const kill = async () => {
    child.kill("SIGKILL");
    await exited;
  };
  onTestFinished(kill);
  const prints = (text: string) => expect.poll(() => output, { timeout }).toContain(text);
  return { child, exited, kill, prints, output: () => output };
}

/** Reads server-sent events until one contains `text`. */
async function readUntil(events: Response, text: string): Promise<void> {
  let seen = "";
  for await (const chunk of events.body!.values({ preventCancel: true })) {
    seen += Buffer.from(chunk).toString();
    if (seen.includes(text)) return;
  }
  throw new Error(`the events ended without ${text}: ${seen}`);
}

describe("the server", { timeout }, () => {
  it("in the README runs the steps of the job that its route adds", async () => {
    const { folder, url } = await prepare("README.md");
    const server = start(folder, "server.mjs");
    await server.prints("listening");
    expect((await fetch(`${url}/signup?name=ann`)).status).toBe(202);
    await server.prints("listening\nwelcome, ann\ntips for ann\n");
  });

  it("of the web application ships an order after a crash, and reports that live", async () => {
    const { folder, url } = await prepare("docs/web-application.md");
    const first = start(folder, "server.mjs");
    await first.prints("listening");
    const placed = await fetch(`${url}/customers/ann/orders`, {
      method: "POST",
      headers: { "Content-Type": "application/json" },
      body: '{"item":"book"}',
    });
    const { id } = (await placed.json()) as { id: string };
    const before = await fetch(`${url}/orders/${id}/events`);
    await readUntil(before, '"state":"paid"');
    await before.body!.cancel();
    await first.kill();

    const second = start(folder, "server.mjs");
    await second.prints("listening");
    const after = await fetch(`${url}/orders/${id}/events`);
    const pack = async () => (await fetch(`${url}/orders/${id}/packed`, { method: "POST" })).status;
    expect([await pack(), await pack()]).toEqual([200, 409]);
    await readUntil(after, '"state":"shipped"');
    await after.body!.cancel();
    expect(second.output()).not.toContain("charging");

    const listed = await fetch(`${url}/customers/ann/orders`);
    expect(await listed.json()).toMatchObject({ orders: [{ id, item: "book", state: "shipped" }] });
    expect((await fetch(`${url}/customers/ann/orders?cursor=damaged`)).status).toBe(400);
  });

  it.each([
    { event: "SIGTERM", code: 0 },
    { event: "the loss of its directory", code: 1 },
  ])("of the deployment guide exits with $code after $event", async ({ code }) => {
    const { folder, url } = await prepare("docs/deploy-your-app.md");
    const server = start(folder, "main.mjs");
    expect((await once(server.child, "message"))[0]).toBe("ready");
    expect(await (await fetch(url)).text()).toBe("hello\n");
    if (code === 0) server.child.kill("SIGTERM");
    else renameSync(join(folder, "data"), join(folder, "moved"));
    expect(await server.exited, server.output()).toEqual([code, null]);
  });
});

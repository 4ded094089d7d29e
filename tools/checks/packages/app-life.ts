import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { expect } from "vitest";
import { openBrowser } from "../../../test/host/chromium.ts";
import { readText } from "../tidy/checkout.ts";
import type { ExampleApp, ExampleServer } from "./example-app.ts";

interface Framework {
  /** The module that starts the engine and the workers. */
  readonly shop: string;
  readonly develop: string;
  readonly start: string;
  readonly exitCode: number;
}

/** Returns the line of the guide that starts with `start`. */
export function guideLine(start: string): string {
  const lines = readText("docs/frameworks.md").split(/(?<!\\)\n/);
  const line = lines.find((one) => one.startsWith(start));
  expect(line, start).toBeDefined();
  return line!;
}

/** Takes an example from development to its second build. Returns the server that SIGTERM has ended. */
export async function liveThrough(app: ExampleApp, framework: Framework) {
  const early = await develop(app, framework);
  await addThreadsAndSlowJob(app, framework.shop);
  const build = async () =>
    expect(await app.run("npm run build")).not.toMatch(/charged|tidying|D_ENGINE|d-engine\/lib/);
  await build();

  const first = await app.serve(framework.start);
  await first.prints("tidying up");
  const slow = await first.order("piano");
  await first.prints("packing piano");
  await using _open = await openConsole(first);
  const headers = { ...first.headers, expect: "100-continue", "content-length": 4 };
  const upload = request(`${first.url}/orders`, { method: "POST", headers });
  await once(upload, "continue");
  const stopped = first.stop("SIGTERM");
  await expect.poll(first.isListening).toBe(false);
  const [response] = await once(upload.end("lamp"), "response");
  const { id: waiting } = (await json(response)) as { id: string };
  expect(await stopped).toBe(framework.exitCode);
  expect(first.output()).not.toMatch(/lamp|D_ENGINE/);

  await build();
  const second = await app.serve(framework.start);
  const results = await Promise.all([early, slow, waiting].map(second.result));
  expect(results).toEqual(["shipped book", "sent piano", "sent lamp"]);
  await second.prints("resized in a thread");
  expect(second.output()).toContain("charged for lamp");
  expect(second.output()).not.toMatch(/piano|D_ENGINE/);
  await second.stop("SIGTERM");
  return first;
}

async function develop(app: ExampleApp, { shop, develop }: Framework): Promise<string> {
  const server = await app.serve(develop);
  const id = await server.order("book");
  expect(await server.result(id)).toBe("shipped book");
  app.edit(shop, "shipped", "sent");
  app.edit(shop, "cleaning up", "tidying up");
  // No request has asked for the new code.
  await server.prints("tidying up");
  // An old worker would take one of them.
  const ids = await Promise.all(["pen", "ink"].map(server.order));
  expect(await Promise.all(ids.map(server.result))).toEqual(["sent pen", "sent ink"]);
  await server.stop("SIGINT");
  expect(server.output()).not.toMatch(/tidying up.*cleaning up|D_ENGINE/s);
  return id;
}

async function addThreadsAndSlowJob(app: ExampleApp, shop: string): Promise<void> {
  const handler = `import { orders } from "./${shop.replace(".ts", "")}";
    export default async (): Promise<void> => console.log("resized in a thread", await orders.get("x"));`;
  writeFileSync(join(app.folder, "resize.ts"), handler);
  await app.run(guideLine("npx esbuild"));
  app.edit(shop, '"./data")', '"./data", { inThread: true })');
  app.edit(
    shop,
    "function startWork(): void {",
    `async function startWork(signal: AbortSignal) {
      ${guideLine('queue(engine.client(), "images")')}
      await queue(engine.client(), "images").add(1);
      const stopping = new Promise((resolve) => signal.addEventListener("abort", resolve));`,
  );
  app.edit(shop, "await sleep(", 'if (job.data.item === "piano") await stopping; await sleep(');
}

async function openConsole({ url }: ExampleServer) {
  expect((await fetch(`${url}/admin`)).status).toBe(401);
  const browser = await openBrowser();
  try {
    const { page } = browser;
    await page.setExtraHTTPHeaders({ authorization: `Basic ${btoa("admin:secret")}` });
    for (const path of ["/admin/", "/admin"]) {
      await page.goto(url + path);
      await page.getByRole("link", { name: "orders" }).first().waitFor();
    }
    expect(browser.complaints).toEqual([]);
    return browser;
  } catch (error) {
    await browser[Symbol.asyncDispose]();
    throw error;
  }
}

// @group interop
import { once } from "node:events";
import { createServer, request as forward, type Server } from "node:http";
import { getRequestListener } from "@hono/node-server";
import type { RequestHandler } from "express";
import { Hono } from "hono";
import { mount } from "hono/mount";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { schedule, tryLock } from "../../src/coordination/index.ts";
import { consoleFetchHandler, consoleHandler } from "../../src/host/console.ts";
import { EmbeddedEngine } from "../../src/index.ts";
import { queue } from "../../src/jobs/index.ts";
import { gate } from "../jobs/engine-bed.ts";
import { type Browser, hasChromium, openBrowser } from "./chromium.ts";
import { base64 } from "./console-call.ts";
import { express } from "./load-express.ts";
import { listenOn, putMissedSchedule, putStuckLock } from "./mounted-app.ts";

const markup = "<b>x</b>\u202e";
const shown = String.raw`<b>x</b>\u202e`;

/** Lets every site send anything with the user's cookies, as `cors({ origin: true })` can. */
const openCors: RequestHandler = ({ method, headers }, response, next) => {
  response.set({
    "access-control-allow-origin": headers.origin ?? "*",
    "access-control-allow-credentials": "true",
    "access-control-allow-headers": headers["access-control-request-headers"] ?? "",
    "content-security-policy": "default-src *",
    "x-frame-options": "SAMEORIGIN",
  });
  if (method === "OPTIONS") response.status(204).end();
  else next();
};

const basicLogin: RequestHandler = ({ headers }, response, next) => {
  if (headers.authorization === `Basic ${base64("ann:secret")}`) next();
  else response.status(401).set("www-authenticate", "Basic").send("<p>Who are you?</p>");
};

describe.skipIf(!hasChromium)("the console inside an application (needs Chromium)", () => {
  let engine: EmbeddedEngine;
  let browser: Browser;
  const servers: Server[] = [];
  /** Browsers send no `Sec-Fetch-Site` to this origin, which is plain HTTP but not localhost. */
  let app: string;
  let appAddress: string;
  let whenLoggedOut: RequestHandler | undefined;
  /** The status of each call of `put` that has passed the login. */
  const puts: number[] = [];
  const row = (hasText: string) => browser.page.locator("tr", { hasText });
  const click = (name: string) => browser.page.getByRole("button", { name, exact: true }).click();

  function serve(server: Server): Promise<string> {
    servers.push(server);
    return listenOn(server);
  }

  const cookieLogin: RequestHandler = (request, response, next) => {
    if (whenLoggedOut) return void whenLoggedOut(request, response, next);
    if (request.headers.cookie !== "user=ann") return void response.sendStatus(401);
    if (request.path === "/api/put") response.on("finish", () => puts.push(response.statusCode));
    next();
  };

  /** Takes screenshots for a desktop and a phone, and checks that the page fits and has no markup. */
  async function pictures(name: string): Promise<void> {
    const { page } = browser;
    for (const width of [390, 1_280]) {
      await page.setViewportSize({ width, height: 800 });
      await browser.picture(`mounted-${name}-${width}`);
      expect(await page.evaluate("document.documentElement.scrollWidth - innerWidth")).toBe(0);
    }
    expect(await page.locator("body b").count()).toBe(0);
    expect(await page.locator("body").textContent()).not.toContain("\u202e");
  }

  beforeAll(async () => {
    engine = await EmbeddedEngine.startInMemory();
    const application = express()
      .use(openCors, express.json())
      .get("/login", (_, response) => void response.cookie("user", "ann").send("Welcome"))
      .use("/admin/jobs", cookieLogin, consoleHandler(engine))
      .use("/basic", basicLogin, consoleHandler(engine, { readOnly: true }));
    appAddress = await serve(createServer(application));
    app = `http://${appAddress.replace("127.0.0.1", "app.test")}`;
    browser = await openBrowser([
      "--host-resolver-rules=MAP app.test 127.0.0.1",
      "--no-proxy-server",
    ]);
    await browser.page.goto(`${app}/login`);
  });

  afterAll(async () => {
    await browser?.[Symbol.asyncDispose]();
    for (const server of servers) server.close().closeAllConnections();
    await engine?.close();
  });

  it("shows a stuck lock first, and breaks only the holder that it has shown", async () => {
    const { page } = browser;
    const client = engine.client();
    await using _ = await tryLock(client, "!healthy");
    const holder = await putStuckLock(client, markup, markup);
    await page.goto(`${app}/admin/jobs#locks`);
    const card = page.locator("section.lock").first();
    await card.getByText("held for 10 min · 1 waiting").waitFor();
    expect(await page.getByRole("link", { name: /Processes|Cluster/ }).count()).toBe(0);
    await pictures("locks");
    await card.getByRole("button", { name: "Break…" }).click();
    await page.locator("dialog", { hasText: `${shown} pid 7` }).waitFor();
    await pictures("break");
    await client.delete(holder);
    await click("Break");
    await page.getByText("That holder had already left.").waitFor();
    await row("waits").waitFor({ state: "detached" });
    await row(shown).getByRole("button", { name: "Break…" }).click();
    await click("Break");
    await page.getByText("The holder was removed.").waitFor();
    expect((await client.range({ prefix: "_coordination/lock/" })).count).toBe(1);
  });

  it("shows a missed schedule, runs one now, and says if it could not", async () => {
    const { page } = browser;
    const client = engine.client();
    const work = vi.fn();
    await using _ = schedule(client, "yearly", "0 0 1 1 *", work);
    await putMissedSchedule(client, markup);
    await page.getByRole("link", { name: "Schedules" }).click();
    await row("missed 2020-01-02 03:00:00 UTC. No process ran it.").waitFor();
    await row("yearly").getByRole("button").click();
    expect(work).not.toHaveBeenCalled();
    await click("Run now");
    await page.getByText(new RegExp(`The run has started in .* pid ${process.pid}`)).waitFor();
    expect(work).toHaveBeenCalledOnce();
    await row("started by hand").waitFor();
    await row(shown).getByRole("button").click();
    await client.deleteRange({ prefix: "_coordination/schedule/%3C" });
    await click("Run now");
    await page.getByText(`Not started: there is no schedule "${shown}"`).waitFor();
    await pictures("schedules");
  });

  it.each<{ how: string; respond: RequestHandler }>([
    { how: "a redirect", respond: (_, response) => response.redirect("/login") },
    { how: "a 401", respond: (_, response) => void response.status(401).send("<b>No</b>") },
    { how: "a login page", respond: (_, response) => void response.send("<form></form>") },
  ])("says that the login has ended if the application sends $how", async ({ respond }) => {
    const { page } = browser;
    whenLoggedOut = respond;
    await page.evaluate('location.hash = location.hash === "#locks" ? "#schedules" : "#locks"');
    await page.getByText("Your login to the application has ended").waitFor();
    await browser.picture("mounted-logged-out");
    whenLoggedOut = undefined;
    await Promise.all([page.waitForEvent("load"), click("Log in again")]);
    await page.getByRole("link", { name: "Locks" }).waitFor();
  });

  it("works read-only with HTTP Basic, behind a proxy that changes the path and Host", async () => {
    const { page } = browser;
    const proxy = createServer((request, response) => {
      const { method, url = "" } = request;
      const headers = { ...request.headers, host: "backend" };
      const target = `http://${appAddress}${url.replace(/^\/outer/, "")}`;
      const sent = forward(target, { method, headers, agent: false }, (answer) => {
        answer.pipe(response.writeHead(answer.statusCode!, answer.headers));
      });
      request.pipe(sent).on("error", () => response.destroy());
    });
    await page.goto(`http://ann:secret@${await serve(proxy)}/outer/basic#schedules`);
    await row("yearly").waitFor();
    expect(await page.locator("main button").count()).toBe(0);
    // Browsers note that they ignore this header over plain HTTP.
    expect(browser.complaints.filter((text) => !text.includes("Opener-Policy"))).toEqual([]);
  });

  it("lets no page on another port call, read or frame it, in spite of CORS", async () => {
    const { page } = browser;
    const other = await serve(createServer((_, response) => response.end("Hello")));
    await page.goto(`http://${other.replace("127.0.0.1", "app.test")}/`);
    const init = {
      method: "POST",
      credentials: "include",
      headers: { "content-type": "application/json", "x-d-engine-console": "1" },
      body: JSON.stringify({ key: base64("planted"), modRevision: 0 }),
    };
    const attempt = `fetch("${app}/admin/jobs/api/put", ${JSON.stringify(init)})`;
    expect(await page.evaluate(`${attempt}.then(() => "read", () => "hidden")`)).toBe("hidden");
    await expect.poll(() => puts).toEqual([403]);
    expect(await engine.client().get("planted")).toBeUndefined();
    await page.setContent(`<iframe src="${app}/admin/jobs/"></iframe>`);
    await expect.poll(() => browser.complaints.join()).toContain("frame-ancestors 'none'");
  });

  /** Serves Hono, which redirects every path to the spelling that ends in `end`. */
  async function serveHono(end: string) {
    const urls: string[] = [];
    const hono = new Hono()
      .use(async ({ req: { method, path, url }, redirect }, next) => {
        if (method === "GET") urls.push(url);
        const canonical = path.replace(/\/?$/, end);
        return path === canonical ? await next() : redirect(canonical, 308);
      })
      // `mount` removes its path from the URL, and with it the difference between the spellings.
      .all("/admin/*", mount(consoleFetchHandler(engine)));
    const server = createServer(getRequestListener(hono.fetch, { overrideGlobalObjects: false }));
    server.keepAliveTimeout = 600_000;
    return { server, urls, url: `http://${await serve(server)}/admin${end}` };
  }

  it("works in Hono where slashes are added, and loads its script and styles once", async () => {
    const { urls, url } = await serveHono("/");
    for (const visit of [1, 2]) {
      await browser.page.goto(`${url}?visit=${visit}#schedules`);
      await row("yearly").waitFor();
    }
    // The browser fetches the tab's icon when it likes.
    expect(urls.filter((one) => !one.includes("icon"))).toHaveLength(4);
  });

  it("stays current in Hono where slashes are removed, across a graceful restart", async () => {
    const { page } = browser;
    const { server, url } = await serveHono("");
    await page.goto(`${url}#keys`);
    await page.getByText("· live").waitFor();
    await engine.client().put("polled", "");
    await row("polled").waitFor();
    const lost = page.getByText("The application has not responded");
    expect(await lost.count()).toBe(0);
    const failed = page.waitForEvent("requestfailed", (request) => /folder$/.test(request.url()));
    await Promise.all([once(server.close(), "close"), failed, lost.waitFor()]);
    await engine.client().put("restarted", "");
    server.listen(Number(new URL(url).port), "127.0.0.1");
    await row("restarted").waitFor();
  });

  it("shows a job's output as it grows, through a read-only fetch handler", async () => {
    const { page } = browser;
    const [jobs, seen] = [queue(engine.client(), "chat"), gate()];
    await using _ = jobs.work(
      (job) =>
        job.step(markup, async () => {
          for (const token of ["Hel", "lo "]) job.emit(token);
          await seen.opened;
          if (job.attempt === 1) throw new Error("overloaded");
          job.emit(markup);
        }),
      { onError: () => undefined },
    );
    await jobs.add(null, { id: "a", backoff: { fixedMs: 0 } });
    const handler = consoleFetchHandler(engine, { basePath: "/", readOnly: true });
    const address = await serve(
      createServer(getRequestListener(handler, { overrideGlobalObjects: false })),
    );
    await page.goto(`http://${address}/#queues/chat/a`);
    const output = page.getByRole("region", { name: "Output" });
    await output.getByText("Hello").waitFor().finally(seen.open);
    await output.getByText(`Hello ${shown}`).waitFor();
    await output.getByText(`Step ${shown} started over`).waitFor();
    expect(await output.locator("pre").allTextContents()).toEqual(["Hello ", `Hello ${shown}`]);
    expect(await output.locator(".outdated pre").allTextContents()).toEqual(["Hello "]);
    expect(await page.locator("main button").count()).toBe(0);
  });

  it("lets the server close while the page is open, and the page says so", async () => {
    await browser.page.goto(`${app}/admin/jobs/#schedules`);
    await row("yearly").waitFor();
    await once(servers[0]!.close(), "close");
    await browser.page.getByText("The application has not responded").waitFor();
  });
});

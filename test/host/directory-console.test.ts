// @group processes

import { readFileSync } from "node:fs";
import { get } from "node:http";
import { stripTypeScriptTypes } from "node:module";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { buildProgram, runCli } from "../../src/cli/run-cli.ts";
import { EmbeddedEngine, SharedEngine } from "../../src/index.ts";
import { freePort, NodeProcess, removeInUse } from "../../tools/harness/index.ts";
import { capture } from "./captured-io.ts";
import { type Browser, hasChromium, openBrowser } from "./chromium.ts";
import { base64, consoleCall } from "./console-call.ts";
import { command, scratchFolder, small } from "./engine-processes.ts";
import { ended } from "./shared-processes.ts";
import { TRICKY, troubledQueue } from "./troubled-queue.ts";
import { startWatchedApp, type WatchedApp } from "./watched-app.ts";

/** Waits for the URL that a console prints. */
async function served(running: NodeProcess) {
  const pattern = /http:\/\/([\d.:]+)\/#token=([\w-]{32})\s/;
  const [url = "", address = "", token = ""] =
    pattern.exec((await running.says(pattern)).stdout) ?? [];
  const call = (path: string, fields: object = {}, headers = {}) =>
    consoleCall(address, path, fields, { "x-d-engine-console-token": token, ...headers });
  return { running, url: url.trim(), address, call };
}

async function consoleArgs(dataDir: string): Promise<string[]> {
  return ["console", "--data-dir", dataDir, "--listen", `127.0.0.1:${await freePort()}`];
}

describe("d-engine console", () => {
  it("listens on loopback by default", () => {
    const { commands } = buildProgram(capture().io, async () => undefined);
    expect(commands.find((one) => one.name() === "console")?.opts().listen).toBe("127.0.0.1:0");
  });

  it("serves a stopped application's directory, yields it, and exits when it is deleted", async () => {
    const dataDir = join(scratchFolder(), "data");
    await (await EmbeddedEngine.start(dataDir, small)).close();
    const args = await consoleArgs(dataDir);
    const { running, call } = await served(command(...args, "--read-only"));
    expect((await call("processes")).body).toMatchObject({ host: { self: true }, guests: [] });
    const key = base64("key");
    expect(await call("put", { key, modRevision: 0 })).toMatchObject({ status: 403 });
    expect(await call("retry-job", { name: "a", id: "1" })).toMatchObject({ status: 403 });
    expect(await call("queue-list")).toMatchObject({ status: 200 });

    await using engine = await SharedEngine.start(dataDir, small);
    expect(engine.host?.isSelf).toBe(true);
    await engine.client().put("key", "value");
    expect((await call("key", { key })).body).toMatchObject({ value: base64("value") });

    const { io, result } = capture();
    expect(await runCli(args, io)).toBe(1);
    expect(result().err).toContain("the port is in use; choose another address with --listen");

    removeInUse(dataDir);
    expect(await running.exited).toMatchObject({
      status: 1,
      stderr: expect.stringContaining("was deleted"),
    });
  });
});

describe("d-engine console next to an application", () => {
  let app: WatchedApp;
  let running: NodeProcess;
  let site: Awaited<ReturnType<typeof served>>;

  beforeAll(async () => {
    app = await startWatchedApp();
    running = new NodeProcess(await consoleArgs(app.dataDir));
    site = await served(running);
  });

  afterAll(async () => {
    await running?.kill("SIGKILL");
    await app?.[Symbol.asyncDispose]();
  });

  it("refuses calls without its token, which use none of the rate limit", async () => {
    const paths = ["session", "overview", "processes", "keys", "watch", "put", "revoke-lease"];
    for (const path of paths)
      expect((await consoleCall(site.address, path)).status, path).toBe(403);
    const wrong = { "x-d-engine-console-token": "x".repeat(32) };
    const guesses = await Promise.all(
      Array.from({ length: 100 }, () => site.call("keys", {}, wrong)),
    );
    expect(new Set(guesses.map(({ status }) => status))).toEqual(new Set([403]));
    expect((await site.call("keys")).status).toBe(200);
  });

  it("refuses other sites and host names", async () => {
    expect((await site.call("keys", {}, { "sec-fetch-site": "cross-site" })).status).toBe(403);
    const status = await new Promise((resolve, reject) => {
      const headers = { host: "rebound.example" };
      get(`http://${site.address}/`, { headers }, (response) =>
        resolve(response.resume().statusCode),
      ).on("error", reject);
    });
    expect(status).toBe(421);
  });

  describe.skipIf(!hasChromium)("in a browser (needs Chromium)", () => {
    let browser: Browser;
    const open = (tab: string) =>
      browser.page.locator("#tabs").getByRole("link", { name: tab }).click();
    const row = (hasText: string | RegExp) => browser.page.locator("tr", { hasText });

    /** Takes a screenshot, and checks that the page fits and has no raw hidden character. */
    async function picture(name: string): Promise<void> {
      const { page } = browser;
      await browser.picture(`directory-${name}`);
      expect(await page.evaluate("document.documentElement.scrollWidth - innerWidth")).toBe(0);
      expect(await page.locator("body").textContent()).not.toMatch(/(?![\n\t])[\p{Cc}\p{Cf}]/u);
    }

    beforeAll(async () => {
      browser = await openBrowser();
      // The console serves only a bundle, but some tests call single modules.
      await browser.page.context().route("**/modules/*", (route, request) => {
        const name = request.url().split("/").at(-1)!;
        const source = readFileSync(
          join(import.meta.dirname, "../../src/console/web", name),
          "utf8",
        );
        return route.fulfill({
          body: stripTypeScriptTypes(source),
          contentType: "text/javascript",
        });
      });
      await browser.page.goto(site.url);
    });

    afterAll(() => browser?.[Symbol.asyncDispose]());

    it("shows the host and its guests, and removes the token from the address bar", async () => {
      await browser.page
        .locator(".tiles", { hasText: `Hostshared-worker.mjspid ${app.host.pid}` })
        .waitFor();
      await open("Processes");
      await row(`hostshared-worker.mjs pid ${app.host.pid} on`).waitFor();
      await row(new RegExp(`^guest.* pid ${process.pid} on`)).waitFor();
      await row(new RegExp(`^guest.* pid ${running.child.pid} on .*this console`)).waitFor();
      expect(browser.page.url()).not.toContain("token");
      await picture("processes");
    });

    it("shows which process holds or waits for each lock", async () => {
      await open("Locks");
      await row(`leadsshared-worker.mjs pid ${app.host.pid} on`).waitFor();
      await row(new RegExp(`^waits.* pid ${process.pid} on`)).waitFor();
      await browser.page.getByRole("heading", { name: "pay\\u202eroll\\u200b" }).waitFor();
      await picture("locks");
    });

    it("shows why a scheduled run failed, and which process is running a job", async () => {
      await open("Schedules");
      await row("no such table:\\n\\u001b[2Jusers").waitFor();
      await row(new RegExp(`^report.*running.* pid ${process.pid} on`)).waitFor();
      await picture("schedules");
    });

    it("reveals hidden characters in any text that it displays", async () => {
      const made = String.raw`element("p", { title: "\u202e" }, "\u200b").outerHTML`;
      const html = await browser.page.evaluate(
        `import("/modules/element.ts").then(({ element }) => ${made})`,
      );
      expect(html).toBe(String.raw`<p title="\u202e">\u200b</p>`);
    });

    it("receives an event whose text contains a line separator", async () => {
      const { page } = browser;
      await page.route("**/api/fake", (route) =>
        route.fulfill({ body: 'event: zone\ndata: "a\u2028b"\n\n' }),
      );
      const read = `import("/modules/event-source.ts").then(async ({ readEvents }) => {
        const seen = [];
        await readEvents("fake", {}, { zone: (text) => seen.push(text) });
        return seen;
      })`;
      expect(await page.evaluate(read)).toEqual(["a\u2028b"]);
      await page.unrouteAll();
    });

    it("hides internal keys until asked, and shows stored text exactly", async () => {
      const { page } = browser;
      const client = app.guest.client();
      await client.put("files/a\u202egpj.exe", "one\r\ntwo\u200b\\");
      await client.put("orders/1", '{"id":12345678901234567890,"by":"a\u2066b"}');
      await open("Keys");
      await page.getByText("2 keys · internal keys are hidden").waitFor();
      await page.getByLabel("Folders").uncheck();
      await page.getByRole("button", { name: "orders/1" }).click();
      await page.locator(".whole-value", { hasText: '"id": 12345678901234567890,' }).waitFor();
      await picture("keys");
      expect(await row("_coordination/").count()).toBe(0);
      await page.getByLabel("Show internal keys").check();
      await row("_coordination/lock/").waitFor();
      await picture("internal-keys");
      await page.getByLabel("Show internal keys").uncheck();
    });

    it("saves an edited value without changing the rest of it, or its expiry", async () => {
      const { page } = browser;
      const client = app.guest.client();
      const stored = '{"id":12345678901234567890,\r\n"by":"a\u200b\\\\","n":1}';
      await client.put("orders/2", stored, { expiresAt: Date.now() + 3_600_000 });
      await page.getByRole("button", { name: "orders/2" }).click();
      await page.getByRole("heading", { name: "orders/2" }).waitFor();
      await page.getByRole("button", { name: "Edit…" }).click();
      const area = page.getByLabel("Value", { exact: true });
      await area.fill((await area.inputValue()).replace('"n":1', '"n":2'));
      await page.getByRole("button", { name: "Write…" }).click();
      await picture("edit");
      await page.getByRole("button", { name: "Write", exact: true }).click();
      await page.getByText("The value was written.").waitFor();
      expect(await client.getString("orders/2")).toBe(stored.replace('"n":1', '"n":2'));
      // The count includes the hidden lease of a key that expires.
      const { leases } = await app.guest.admin.status();
      await client.delete("orders/2");
      expect((await app.guest.admin.status()).leases).toBe(leases - 1);
    });

    it("shows running and failed jobs as text, and retries one", async () => {
      const { page } = browser;
      await using _ = await troubledQueue(app.guest.client(), "!first");
      await using troubled = await troubledQueue(app.guest.client(), TRICKY, TRICKY);
      const shown = String.raw`<b>"\\\n\u001b[2J\u202e`;
      await open("Queues");
      await page.getByRole("link", { name: shown }).click();
      await row(new RegExp(`^running.* pid ${process.pid} on`)).waitFor();
      await page.locator(".failures", { hasText: "TypeError: <b>" }).waitFor();
      await page.locator(".job-rows tr", { hasText: `TypeError: ${shown}` }).waitFor();
      expect(await page.locator("main td b, h1 b").count()).toBe(0);
      await picture("queues");
      await page.getByRole("button", { name: "Retry…" }).click();
      await page.getByRole("button", { name: "Retry job" }).click();
      await page.getByText("The job was retried.").waitFor();
      expect((await troubled.jobs.get(TRICKY))?.state).toBe("waiting");
      await row("TypeError").getByRole("button", { name: "Retry…" }).waitFor({ state: "detached" });
    });

    it("keeps showing changes when the host is killed", async () => {
      const { page } = browser;
      await open("Keys");
      await page.getByLabel("Folders").uncheck();
      await row("orders/1").waitFor();
      await ended(app.host, "SIGKILL");
      await app.guest.client().put("orders/1", "after the takeover");
      await row("after the takeover").waitFor();
      await page.setViewportSize({ width: 390, height: 844 });
      await page.emulateMedia({ colorScheme: "dark" });
      await open("Locks");
      await row(new RegExp(`^leads.* pid ${process.pid} on`)).waitFor();
      await picture("locks-phone");
      await open("Queues");
      await page.getByRole("link", { name: "!first" }).click();
      await page.locator(".job-rows tr", { hasText: "TypeError" }).waitFor();
      await picture("queues-phone");
      await open("Processes");
      await row(new RegExp(`^host.* pid ${process.pid} on`)).waitFor();
      expect(await page.locator("tbody tr").count()).toBe(2);
    });

    it("exits with 0 on SIGTERM although a page is open, and the page says so", async () => {
      expect(await running.kill("SIGTERM")).toMatchObject({ status: 0, stderr: "" });
      await browser.page.getByText("d-engine console has stopped").waitFor();
      await picture("stopped");
      expect(browser.complaints).toEqual([]);
    });
  });
});

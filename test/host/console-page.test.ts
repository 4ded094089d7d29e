// @group interop
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { tryLock, withLock } from "../../src/coordination/index.ts";
import type { EmbeddedEngine } from "../../src/index.ts";
import { reportSkipped } from "../../tools/checks/interop/foreign-client.ts";
import { type Browser, hasChromium, openBrowser } from "./chromium.ts";
import { type ThreeEngines, threeEngines } from "./three-engines.ts";

if (!hasChromium) reportSkipped("a browser", "no chromium (Debian: chromium)");

/** A stored XSS payload. */
const markup = "<img src=x onerror=alert(1)><script>alert(1)</script>";

describe.skipIf(!hasChromium)("the console in a browser (needs Chromium)", () => {
  let folder: string;
  let cluster: ThreeEngines;
  let leader: EmbeddedEngine;
  let browser: Browser;
  const dialogs: string[] = [];

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), "console-page-"));
    // On a busy machine, calls may have to wait for an election.
    const waits = { requestTimeoutMs: 60_000 };
    const config = { adminListen: "127.0.0.1:0", console: "full", ...waits } as const;
    const directories = [1, 2, 3].map((id) => join(folder, `${id}`));
    cluster = await threeEngines(directories, config);
    leader = await cluster.leader();
    browser = await openBrowser();
    // The page uses its own dialog elements, so a native dialog means that a script was injected.
    browser.page.on("dialog", (dialog) => {
      dialogs.push(dialog.message());
      void dialog.dismiss();
    });
    await browser.page.goto(`http://${leader.adminAddress}/#cluster`);
  }, 120_000);

  afterAll(async () => {
    await browser?.[Symbol.asyncDispose]();
    await cluster?.[Symbol.asyncDispose]();
    rmSync(folder, { recursive: true, force: true });
  });

  /** Takes a screenshot and checks that the page does not overflow horizontally. */
  async function picture(name: string): Promise<void> {
    await browser.picture(name);
    const beyond = "document.documentElement.scrollWidth - innerWidth";
    expect(await browser.page.evaluate(beyond)).toBe(0);
  }

  it("shows every member with its role, and charts with data", async () => {
    const { page } = browser;
    // Accept any leader, since leadership may change on a busy machine.
    await page.locator(".member.leads").waitFor();
    await expect.poll(() => page.locator(".member.fine").count(), { timeout: 20_000 }).toBe(2);
    expect(await page.locator(".topology path").count()).toBe(2);
    expect(await page.locator(".charts canvas").count()).toBe(5);
    await page.locator(".legend", { hasText: /process \d+ MiB/ }).waitFor();
    await picture("cluster");
  });

  it("draws the charts when the page is opened from another tab", async () => {
    const { page } = browser;
    await page.getByRole("link", { name: "Overview" }).click();
    await page.locator(".charts").waitFor({ state: "detached" });
    await page.getByRole("link", { name: "Cluster" }).click();
    // Counts the charts that have a colored line. Memory and the event loop always have data.
    const painted = `[...document.querySelectorAll(".charts canvas")].filter((canvas) =>
      canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height).data
        .some((red, at, data) => at % 4 === 0 && data[at + 3] > 0 && Math.abs(data[at + 2] - red) > 80)
    ).length`;
    await expect.poll(() => page.evaluate(painted), { timeout: 20_000 }).toBeGreaterThanOrEqual(2);
  });

  it("does not claim that nothing is held or scheduled if it could not read everything", async () => {
    const { page } = browser;
    await using client = leader.client();
    for (let at = 0; at < 5; at++)
      await client.put(`_coordination/once/${at}/result`, "x".repeat(1 << 20));
    await client.put("_coordination/schedule/damaged/record", "?");
    await page.getByRole("link", { name: "Locks" }).click();
    await page.getByText("The list is truncated.").waitFor();
    expect(await page.getByText("Nothing is held").count()).toBe(0);
    await page.getByRole("link", { name: "Schedules" }).click();
    await page.locator(".last-run", { hasText: /^unreadablethe record of schedule/ }).waitFor();
    await client.deleteRange({ prefix: "_coordination/" });
  });

  it("shows live key changes and never executes markup in values", async () => {
    const { page } = browser;
    await using client = leader.client();
    await client.put("config/page", markup);
    await client.put("config/limits", '{"rate":100}');
    await page.getByRole("link", { name: "Keys" }).click();
    await page.getByLabel("Keys that start with").fill("config/");
    await page.locator("tr", { hasText: markup }).waitFor();
    await page.getByRole("button", { name: "config/limits" }).click();
    await page.locator(".whole-value", { hasText: '"rate": 100' }).waitFor();
    await client.put("config/limits", '{"rate":200}');
    await page.locator(".whole-value", { hasText: '"rate": 200' }).waitFor();
    await page.getByRole("button", { name: "Hex" }).click();
    await page.locator(".whole-value", { hasText: "7b 22 72 61" }).waitFor();
    await client.put("config/new", "1");
    await page.getByRole("button", { name: "config/new" }).waitFor();
    await page.getByRole("button", { name: "config/page" }).click();
    await page.locator(".whole-value", { hasText: markup }).waitFor();
    await picture("keys");
  });

  it("hides the previous key's buttons while another key is loading", async () => {
    const { page } = browser;
    let answer = (): void => undefined;
    const answers = new Promise<void>((resolve) => {
      answer = resolve;
    });
    await page.route("**/api/key", async (route) => {
      await answers;
      await route.continue();
    });
    await page.getByRole("button", { name: "config/limits" }).click();
    await page.getByRole("heading", { name: "config/page" }).waitFor();
    await page.getByRole("button", { name: "Edit…" }).click({ force: true });
    expect(await page.getByLabel("Value", { exact: true }).count()).toBe(0);
    answer();
    await page.getByRole("heading", { name: "config/limits" }).waitFor();
    await page.unrouteAll({ behavior: "wait" });
    await page.getByRole("button", { name: "Edit…" }).click();
    await page.getByLabel("Value", { exact: true }).waitFor();
    await page.getByRole("button", { name: "Cancel" }).click();
    // The key is loaded again and takes the focus, which must not happen during the next test.
    await page.getByRole("button", { name: "Edit…" }).waitFor();
  });

  it("lets the user edit a key with only the keyboard, and saves only after confirmation", async () => {
    const { page } = browser;
    await page.getByRole("button", { name: "config/new" }).press("Enter");
    // Wait until the loaded key takes focus, so that it cannot steal the next key press.
    await page.getByRole("heading", { name: "config/new" }).waitFor();
    await page.getByRole("button", { name: "Edit…" }).press("Enter");
    await page.getByLabel("Value", { exact: true }).fill("2");
    const write = page.getByRole("button", { name: "Write…" });
    await write.press("Enter");
    await page.getByRole("dialog").getByText("config/new = 2").waitFor();
    await page.keyboard.press("Escape");
    expect(await leader.client().getString("config/new")).toBe("1");
    await write.press("Enter");
    await page.getByRole("button", { name: "Write", exact: true }).press("Enter");
    await page.getByText("The value was written.").waitFor();
    expect(await leader.client().getString("config/new")).toBe("2");
  });

  it("shows a lock's holder and waiters", async () => {
    const { page } = browser;
    const lock = await tryLock(leader.client(), "invoices");
    const waiting = new AbortController();
    const waiter = withLock(leader.client(), "invoices", () => undefined, waiting).catch(() => {
      // The waiter is aborted at the end of this test.
    });
    await page.getByRole("link", { name: "Locks" }).click();
    await page.getByText("held · 1 waiting").waitFor();
    await page.locator("tr.holds", { hasText: `${lock?.token}` }).waitFor();
    await picture("locks");
    waiting.abort();
    await waiter;
    await lock?.release();
  });

  it("requires a login when authentication is on, and again after the login expires", async () => {
    const { page } = browser;
    await leader.auth.addUser("root", { password: "correct horse" });
    await leader.auth.grantRole("root", "root");
    await leader.auth.enable();
    const logIn = async (password: string): Promise<void> => {
      await page.getByLabel("User").fill("root");
      await page.getByLabel("Password").fill(password);
      await page.getByLabel("Password").press("Enter");
    };
    await logIn("guessed");
    await page.getByText("wrong user name or password").waitFor();
    // A late response makes the page choose its view again, as a change of tab does.
    await page.getByRole("link", { name: "Leases" }).click();
    await page.locator("a[aria-current]", { hasText: "Leases" }).waitFor();
    expect(await page.getByLabel("User").inputValue()).toBe("root");
    await page.getByRole("link", { name: "Locks" }).click();
    await picture("login");
    await logIn("correct horse");
    await page.getByText("Nothing is held").waitFor();
    await leader.auth.setPassword("root", "battery staple");
    await page.getByText("Your login has expired.").waitFor();
    await logIn("battery staple");
    await page.getByText("Nothing is held").waitFor();
  });

  it("shows unreachable members and a missing leader on a phone-sized screen", async () => {
    const { page } = browser;
    await page.setViewportSize({ width: 390, height: 844 });
    await page.emulateMedia({ colorScheme: "dark" });
    const others = cluster.engines.filter((engine) => engine !== leader);
    await page.getByRole("link", { name: "Cluster" }).click();
    await others[0]?.close();
    await page.locator(".member.gone", { hasText: "no answer" }).waitFor();
    await picture("member-gone");
    await others[1]?.close();
    await page.getByText("There is no leader, so nothing can be written.").waitFor();
    await leader.close();
    await page.getByText(/has not responded for .* This page shows stale data/).waitFor();
    await picture("node-gone");
    expect(dialogs).toEqual([]);
    expect(browser.complaints).toEqual([]);
  });
});

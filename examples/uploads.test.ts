// @group interop
import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SharedEngine } from "d-engine";
import { queue } from "d-engine/jobs";
import { describe, it, type TestContext } from "vitest";
import { hasChromium, openBrowser } from "../test/host/chromium.ts";
import { eachLine, freePort, Prng, spawnScript } from "../tools/harness/index.ts";

interface Page {
  readonly entries: { key: string; value: { name: string; at: string; history: string[] } }[];
  readonly nextCursor?: string;
}

/** The seed picks the victims and what happens to each upload. It does not fix the timing. */
const seed = Number(process.env.D_ENGINE_SEED ?? 1);
const users = ["ann", "anna"]; // one name is a prefix of the other
const kills = 4;
const histories = {
  approved: "uploaded scanned approved mailed",
  expired: "uploaded scanned expired mailed",
  failed: "uploaded failed",
};

async function startExample({ expect, onTestFinished }: TestContext, deadlineMs: number) {
  const [directory, port] = [mkdtempSync(join(tmpdir(), "uploads-")), await freePort()];
  const script = join(import.meta.dirname, "uploads/main.mjs");
  const primary = spawnScript({ script, args: [directory, String(port), String(deadlineMs)] });
  const closed = once(primary, "close");
  onTestFinished(async () => {
    primary.kill("SIGKILL"); // workers exit when their primary does
    await closed;
    rmSync(directory, { recursive: true });
  });
  const lines: string[] = [];
  eachLine(primary.stdout!, (line) => lines.push(line));
  eachLine(primary.stderr!, (line) => lines.push(line));
  const said = (pattern: RegExp) => lines.flatMap((line) => pattern.exec(line)?.[1] ?? []);
  const started = () => said(/^(\d+): http/).map(Number);
  await expect.poll(started).toHaveLength(3);

  const origin = `http://127.0.0.1:${port}`;
  const call = async (path: string, query: Record<string, string>, request: RequestInit = {}) => {
    const response = await fetch(`${origin}${path}?${new URLSearchParams(query)}`, request);
    return { status: response.status, text: await response.text() };
  };
  return { directory, origin, said, started, call };
}

// These tests mostly wait for jobs, so they run side by side.
describe.concurrent("examples/uploads", () => {
  it("has fewer than 150 lines", ({ expect }) => {
    const folder = join(import.meta.dirname, "uploads");
    const files = readdirSync(folder).filter((name) => /\.(mjs|html)$/.test(name));
    const code = files.map((name) => readFileSync(join(folder, name), "utf8")).join("");
    expect(code.trimEnd().split("\n").length).toBeLessThan(150);
  });

  it(`finishes every upload while its processes are killed (seed ${seed})`, async (test) => {
    const { expect } = test;
    const { directory, said, started, call } = await startExample(test, 1_500);
    await using observer = await SharedEngine.start(directory, { mayHost: false });
    const random = new Prng(seed);

    /** Resends after a lost response. The primary can hand a connection to a worker that is dead. */
    const insist = async (
      path: string,
      query: Record<string, string>,
      request: RequestInit = {},
    ) => {
      for (let tries = 1; ; tries++) {
        try {
          return await call(path, query, { ...request, signal: AbortSignal.timeout(1_000) });
        } catch (error) {
          if (tries === 100) throw error;
        }
      }
    };
    const pagesOf = async (user: string) => {
      const pages: Page["entries"][] = [];
      for (let cursor: string | undefined = ""; cursor !== undefined;) {
        const page: Page = JSON.parse((await insist("/uploads", { user, cursor })).text);
        pages.push(page.entries);
        cursor = page.nextCursor;
      }
      return pages;
    };
    const stored = async () => {
      const entries = (await Promise.all(users.map(pagesOf))).flat(2);
      return new Map(entries.map(({ key, value }) => [key, value.history.join(" ")]));
    };

    /** The acknowledged uploads, with the histories that each may end with. */
    const expected = new Map<string, string[]>();
    let approvals = 0;
    const visit = async (user: string, plan: keyof typeof histories) => {
      const body = plan === "failed" ? "a virus" : "a photo";
      const { status, text: id } = await insist(
        "/uploads",
        { user, name: plan },
        { method: "POST", body },
      );
      expect(status).toBe(201);
      expected.set(id, [histories[plan]]);
      if (plan !== "approved") return;
      const history = async () => (await observer.client().getString(`uploads/${id}`)) ?? "";
      await expect.poll(history, { timeout: 40_000 }).toMatch(/scanned/);
      const approval = await insist("/approve", { user, id }, { method: "POST" });
      if (approval.status === 200) approvals += 1;
      // The approval came too late, or an earlier one has lost its response.
      else expected.get(id)!.push(histories.expired);
      expect([200, 409]).toContain(approval.status);
    };

    const visits: Promise<void>[] = [];
    const victims: number[] = [];
    for (let round = 0; round < kills; round++) {
      const before = expected.size;
      for (const plan of random.shuffle(["approved", "approved", "expired", "failed"] as const)) {
        visits.push(visit(random.pick(users), plan));
      }
      // Kill while requests are in flight, and after the first rounds also among mails and approvals.
      const acknowledged = before + random.between(1, 4);
      await expect.poll(() => expected.size, { interval: 1 }).toBeGreaterThanOrEqual(acknowledged);
      if (round > 1) await expect.poll(() => said(/^mail: (.*)/).length).toBeGreaterThan(round - 2);
      const alive = started().filter((pid) => !victims.includes(pid));
      await expect.poll(() => observer.host?.pid).toBeOneOf(alive);
      const host = observer.host!.pid;
      victims.push(round % 2 === 0 ? host : random.pick(alive.filter((pid) => pid !== host)));
      process.kill(victims.at(-1)!, "SIGKILL");
      await expect.poll(started).toHaveLength(4 + round);
    }
    await Promise.all(visits);

    const jobs = queue(observer.client(), "uploads");
    const idle = { waiting: 0, delayed: 0, active: 0 };
    await expect.poll(() => jobs.counts(), { timeout: 30_000 }).toMatchObject(idle);
    const ends = await stored();
    for (const [id, allowed] of expected) expect(allowed, id).toContain(ends.get(id));
    expect(approvals).toBeGreaterThan(0);
    expect(said(/(the scanner is flaky)/)).not.toEqual([]);

    // Uploads whose response was lost count too. A repeated write would show in the history.
    for (const [id, history] of ends) expect(Object.values(histories), id).toContain(history);
    const { completed, failed } = await jobs.counts();
    expect(completed + failed).toBe(ends.size);
    // Each mail went out at least once, and with the verdict of the record.
    const mails = [...ends]
      .filter(([, history]) => history !== histories.failed)
      .map(([id, history]) => `${id} is ${history.split(" ")[2]}`);
    await expect.poll(() => new Set(said(/^mail: (.*)/))).toEqual(new Set(mails));

    for (const user of users) {
      const pages = await pagesOf(user);
      const own = [...ends.keys()].filter((id) => id.startsWith(`${user}/`));
      expect(pages.flat().map(({ key }) => key)).toEqual(own.sort().reverse());
      const dates = pages.flat().map(({ value }) => value.at);
      expect(dates).toEqual([...dates].sort().reverse());
      expect(pages).toHaveLength(Math.ceil(own.length / 5));
    }
  }, 120_000);

  it("rejects bad requests, and stores nothing for them", async (test) => {
    const { expect } = test;
    const { call } = await startExample(test, 60_000);
    const [user, name, method] = ["ann", "a.txt", "POST"];
    const stream = { method, body: new Blob(["a"]).stream(), duplex: "half" } as const;
    const responses = {
      noUser: await call("/uploads", {}),
      slashInUser: await call("/uploads", { user: "ann/2030", name }, { method }),
      noName: await call("/uploads", { user }, { method }),
      longName: await call("/uploads", { user, name: "a".repeat(101) }, { method }),
      noLength: await call("/uploads", { user, name }, stream),
      tooLarge: await call("/uploads", { user, name }, { method, body: "a".repeat(100_001) }),
      badCursor: await call("/uploads", { user, cursor: "damaged" }),
      badEventsCursor: await call("/events", { user, cursor: "damaged" }),
      unknownId: await call("/approve", { user, id: "ann/none" }, { method }),
      unknownRoute: await call("/other", { user }),
    };
    expect(responses).toMatchObject({
      noUser: { status: 400 },
      slashInUser: { status: 400 },
      noName: { status: 400 },
      longName: { status: 400 },
      noLength: { status: 411 },
      tooLarge: { status: 413 },
      badCursor: { status: 400, text: expect.stringContaining("cursor") },
      badEventsCursor: { status: 400 },
      unknownId: { status: 409 },
      unknownRoute: { status: 404 },
    });
    expect(JSON.parse((await call("/uploads", { user })).text).entries).toEqual([]);

    // This file is as large as allowed, and its scan never passes, so it cannot be approved.
    const body = "virus".padEnd(100_000);
    const { status, text: id } = await call("/uploads", { user, name }, { method, body });
    expect(status).toBe(201);
    expect(await call("/approve", { user, id }, { method })).toMatchObject({ status: 409 });
  });

  it.skipIf(!hasChromium)("shows progress and approves (needs Chromium)", async (test) => {
    const { expect } = test;
    const { origin, call } = await startExample(test, 60_000);
    const post = (user: string, name: string, body: string) =>
      call("/uploads", { user, name }, { method: "POST", body });
    const earlier = ["1.txt", "2.txt", "3.txt", "4.txt", "5.txt"];
    for (const name of earlier) await post("ann", name, name === "4.txt" ? "a virus" : "text");
    await post("bob", "of-bob.txt", "text");

    await using browser = await openBrowser();
    const { page } = browser;
    let loads = 0;
    page.on("load", () => loads++);
    await page.goto(origin);
    const names = () => page.locator("td:first-child").allTextContents();
    await expect.poll(names).toEqual([...earlier].reverse());
    await page.getByText("uploaded → failed").waitFor();
    const choose = (name: string, buffer: Buffer) =>
      page.locator("input").setInputFiles({ name, mimeType: "text/plain", buffer });

    // The page records the values of the bar itself, so a slow test cannot miss any.
    await page.evaluate(`
    globalThis.percents = [];
    new MutationObserver((changes) => {
      for (const { target } of changes) percents.push(target.value);
    }).observe(document.body, { subtree: true, attributeFilter: ["value"] });
  `);
    const name = "<img src=x onerror=alert(1)>.txt";
    await choose(name, Buffer.from("a photo"));
    await expect.poll(names).toEqual([name, "5.txt", "4.txt", "3.txt", "2.txt"]);
    const row = page.locator("tr").first();
    await row.getByRole("button", { name: "Approve" }).click();
    await row.getByText("uploaded → scanned → approved → mailed").waitFor();
    expect(new Set(await page.evaluate<number[]>("percents")).size).toBeGreaterThan(2);

    await choose("large.bin", Buffer.alloc(100_001));
    await page.getByText("the limit is 100 kB").waitFor();
    await post("ann", "holiday.jpg", "from another tab");
    await expect.poll(names).toEqual(["holiday.jpg", name, "5.txt", "4.txt", "3.txt"]);
    await browser.picture("example-uploads");
    expect(loads).toBe(1);

    await page.getByRole("link", { name: "Older" }).click();
    await expect.poll(names).toEqual(["2.txt", "1.txt"]);
    expect(await page.locator("#older").isVisible()).toBe(false);
    await page.goto(`${origin}/?user=bob`);
    await page.getByRole("link", { name: "Newest" }).click();
    await expect.poll(names).toEqual(["of-bob.txt"]);
    expect(browser.complaints).toEqual([]);
  });
});

// @group interop
import { Queue as BullQueue, setDefaultBackendFactory, Worker } from "bullmq";
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished, vi } from "vitest";
import { bullmqBackend } from "../../src/adapters/bullmq/index.ts";
import { EmbeddedEngine } from "../../src/index.ts";
import { type JobHandler, PermanentFailure, type Queue, queue } from "../../src/jobs/index.ts";
import { type Browser, hasChromium, openBrowser } from "./chromium.ts";
import { addFailed } from "./troubled-queue.ts";

const hourMs = 3_600_000;
const forever = () => new Promise<never>(() => undefined);
const withIds = (...ids: string[]) => ids.map((id) => ({ id, data: null }));
/** Markup, a direction override, and the characters that have a meaning in a URL. */
const markup = (field: string) => `<img src=x onerror=alert(1)>${field}/?#%&\u202e`;
const shown = (field: string) => markup(field).replace("\u202e", String.raw`\u202e`);

describe.skipIf(!hasChromium)("the pages of queues and jobs (needs Chromium)", () => {
  let engine: EmbeddedEngine;
  /** Has only `reports`, whose steps start first because they are named after five seconds. */
  let healthy: EmbeddedEngine;
  let reports: Queue;
  let browser: Browser;
  let page: Browser["page"];

  beforeAll(async () => {
    const config = { adminListen: "127.0.0.1:0", console: "full", closeTimeoutMs: 2 } as const;
    healthy = await EmbeddedEngine.startInMemory(config);
    reports = queue(healthy.client(), "reports");
    work(reports, (job) => job.step(`render-${job.id}`, forever), 2);
    await reports.addMany(withIds("a", "b"));
    [engine, browser] = await Promise.all([EmbeddedEngine.startInMemory(config), openBrowser()]);
    page = browser.page;
  }, 120_000);

  afterEach(() => expect(browser.complaints).toEqual([]));

  afterAll(async () => {
    await browser?.[Symbol.asyncDispose]();
    await engine?.close();
    await healthy?.close();
  });

  // biome-ignore lint/suspicious/noExplicitAny: the tests use all kinds of data
  const named = (name: string) => queue<any, any>(engine.client(), name);
  // biome-ignore lint/suspicious/noExplicitAny: as above
  const work = (jobs: Queue, handler: JobHandler<any, any>, concurrency = 1) =>
    jobs.work(handler, { concurrency, onError: () => undefined });
  const reaches = (jobs: Queue, id: string, state: string) =>
    expect.poll(async () => (await jobs.get(id))?.state, { interval: 10 }).toBe(state);
  const open = (hash: string) => page.goto(`http://${engine.adminAddress}/#${hash}`);
  const sees = (text: string | RegExp) => page.locator("main").getByText(text).first().waitFor();
  const row = (id: string) => page.locator(`tr[data-key="${id}"]`);
  const link = (name: string | RegExp) => page.getByRole("link", { name, exact: true }).first();
  const button = (name: string) => page.getByRole("button", { name, exact: true });

  /** Clicks a button, confirms, and waits for the notice. */
  async function act(opener: ReturnType<typeof button>, action: string, notice: string) {
    await opener.click();
    await page.getByRole("dialog").getByRole("button", { name: action, exact: true }).click();
    await page.getByRole("status").getByText(notice).waitFor();
  }

  /** Takes a screenshot, and checks that the page fits and that no text has become markup. */
  async function picture(name: string): Promise<void> {
    await browser.picture(`queues-${name}`);
    expect(await page.evaluate("document.documentElement.scrollWidth - innerWidth")).toBe(0);
    expect(await page.locator("main img, dialog img").count()).toBe(0);
    expect(await page.locator("body").textContent()).not.toMatch(/(?![\n\t])[\p{Cc}\p{Cf}]/u);
  }

  it("opens with an overview that says when nothing is wrong, and notices when something is", async () => {
    await open("");
    await page.getByRole("heading", { name: "Nothing is wrong." }).waitFor();
    await sees(/% full$/);
    work(named("emails"), () => 1);
    await named("emials").add(null, { id: "lost" });
    await sees('1 job is waiting. The queue has no worker. Queue "emails" has workers; is one');
    await page.locator("tr.alarm", { hasText: "emialsno worker" }).waitFor();
    await link("Queue emials").click();
    await row("lost").getByText("The queue has no worker.").waitFor();
  });

  it("names a host that is suspended", async () => {
    const failure = { severity: "error", area: "node", message: "No connection." };
    const answers = {
      session: { level: "full", directory: "data", user: null, closed: null },
      health: { problems: [failure], contended: [], unchecked: [], queues: [] },
      processes: { host: { process: { name: "app", pid: 7 }, silent: true, since: 0 }, guests: [] },
    };
    const other = await page.context().newPage();
    for (const [path, json] of Object.entries(answers))
      await other.route(`**/api/${path}`, (route) => route.fulfill({ json }));
    await other.goto(`http://${engine.adminAddress}/`);
    await other.getByText("Process 7 is suspended or blocked, so the calls").waitFor();
    await other.close();
  });

  const incidents: [string, RegExp, (jobs: Queue) => Promise<unknown>][] = [
    ["paused", /The queue is paused\./, (jobs) => jobs.pause().then(() => work(jobs, forever))],
    ["busy", /All slots are busy: 1 worker with 1 slot\./, async (jobs) => work(jobs, forever)],
    [
      "concurrency",
      /concurrency limit of 1 active job/,
      (jobs) => jobs.configure({ concurrency: 1 }).then(() => work(jobs, forever, 3)),
    ],
    [
      "rate",
      /rate limit of 1 job per 1 h is used up until/,
      (jobs) => jobs.configure({ rate: { max: 1, perMs: hourMs } }).then(() => work(jobs, () => 1)),
    ],
    [
      "backoff",
      /backing off until 20\d\d-.* failed with "Error: down"/,
      async (jobs) => work(jobs, () => Promise.reject(new Error("down"))),
    ],
    [
      "sleep",
      /sleeping in step "nap" until 20/,
      async (jobs) => work(jobs, (job) => job.sleep("nap", hourMs)),
    ],
    [
      "signal",
      /waiting for the signal "approved"/,
      async (jobs) => work(jobs, (job) => job.waitFor("approved")),
    ],
    [
      "children",
      /waiting for 1 child in step "part"/,
      async (jobs) => work(jobs, (job) => job.child("part", "parts", 1)),
    ],
  ];

  it.each(incidents)(
    "gives the reason %s in the list and on the job's page",
    async (name, reason, stage) => {
      const jobs = named(name);
      await jobs.addMany(
        withIds("a", "b").map((job) => ({ ...job, backoff: { fixedMs: hourMs } })),
      );
      await stage(jobs);
      await expect
        .poll(async () => (await jobs.inspect("b"))?.reason?.kind, { interval: 10 })
        .toBe(name);
      await open(`queues/${name}`);
      await row("b")
        .getByText(name === "backoff" ? /^Error: down$/ : reason)
        .waitFor();
      if (name === "rate") await picture("rate");
      await link("b").click();
      await page.locator(".banner", { hasText: "Why:" }).getByText(reason).waitFor();
    },
  );

  it("leads from a job to the one before it in its group, and runs that one now", async () => {
    const jobs = named("grouped");
    const options = { group: "customer", backoff: { fixedMs: hourMs } };
    await jobs.addMany(withIds("first", "second").map((job) => ({ ...job, ...options })));
    work(
      jobs,
      ({ id, attempt }) => id !== "first" || attempt > 1 || Promise.reject(new Error("down")),
    );
    await reaches(jobs, "first", "delayed");
    await open("overview");
    await sees(
      /Job "second" is behind job "first" of its group "customer"\. That job is backing off/,
    );
    await picture("overview");
    await open("queues/grouped/second");
    await page.locator(".banner").getByRole("link", { name: "first" }).click();
    await act(button("Run now…"), "Run job now", "The job was moved to waiting.");
    await jobs.result("second");
    await page.locator(".heading .state", { hasText: "completed" }).waitFor();
  });

  it("pages through a state by URL, and finds jobs by id or group with the keyboard", async () => {
    const ids = Array.from({ length: 30 }, (_, at) => `job${at}`);
    await named("long").addMany([
      ...withIds(...ids),
      { id: "member", data: null, group: "job29", delayMs: hourMs },
    ]);
    await open("queues/long");
    await link("waiting 30").click();
    await row("job24").waitFor();
    await link("Next page").click();
    await row("job29").waitFor();
    await page.reload();
    await row("job25").waitFor();
    expect(await page.locator("tbody tr").count()).toBe(5);
    await page.getByRole("searchbox").focus();
    await page.keyboard.type("job29\n");
    await row("member").waitFor();
    expect(await page.locator(".job-rows .title > a").allTextContents()).toEqual([
      "job29",
      "member",
    ]);
    await link("member").focus();
    await page.keyboard.press("Enter");
    // The row in the list has the same text.
    await page.locator(".banner").getByText("It is delayed until").waitFor();
    await page.keyboard.press("Tab");
    expect(await page.evaluate("document.activeElement.closest('main') !== null")).toBe(true);
  });

  it("searches the data of jobs, says how far it got, and continues", async () => {
    await named("texts").addMany(
      Array.from({ length: 60 }, (_, at) => ({ data: at % 2 ? "Ann Lee" : "Bob" })),
    );
    await open("queues/texts?find=ann+lee");
    await sees(/^25 matches so far, in \d+ of 60 jobs\.$/);
    await button("Search further").click();
    await sees("30 matches in the whole queue of 60 jobs.");
    expect(await page.locator(".matches tbody tr").count()).toBe(30);
  });

  it("leads from the overview to a cause, and retries neither other causes nor sleeping jobs", async () => {
    const jobs = named("billing");
    const worker = work(jobs, (job) =>
      job.id === "trial"
        ? job.sleep("trial", hourMs)
        : job.step(markup("charge"), () => Promise.reject(new Error(job.data))),
    );
    const failing = ["declined", "unreachable"].flatMap((data) =>
      [1, 2].map((attempts) => ({
        id: data + attempts,
        data,
        attempts,
        backoff: { fixedMs: hourMs },
      })),
    );
    await jobs.addMany([...failing, ...withIds("trial")]);
    await expect.poll(() => jobs.counts()).toMatchObject({ delayed: 3, failed: 2 });
    await worker.close();
    const waiting = async () => (await jobs.list("waiting")).jobs.map(({ id }) => id).sort();
    const listed = (within = page.locator("main")) =>
      within.locator(".job-rows .title > a").allTextContents();
    await open("overview");
    await sees(`Error: declined in step ${shown("charge")}`);
    await link("Error: declined").click();
    await link("backing off 2").waitFor();
    expect(await listed()).toEqual(["declined2", "declined1"]);
    await act(button("Retry these…"), "Retry these", "2 jobs were retried.");
    expect(await waiting()).toEqual(["declined1", "declined2"]);
    await link("all").click();
    await row("trial").waitFor();
    expect(await listed(page.getByRole("region", { name: "sleeping jobs" }))).toEqual(["trial"]);
    expect(await button("End all sleeps early…").count()).toBe(0);
    await act(button("Retry all now…"), "Retry all now", "1 job was moved to waiting.");
    expect(await waiting()).toEqual(["declined1", "declined2", "unreachable2"]);
  });

  it("names the step that has failed, retries from an earlier one, and posts a message", async () => {
    const jobs = named("rewound");
    const ran: string[] = [];
    work(jobs, async (job) => {
      for (const name of ["load", "quote"]) await job.step(name, () => ran.push(name));
      await job.step("pay", () => ran.length > 2 || Promise.reject(new Error("stale")));
      return await job.receive("reply");
    });
    await jobs.add(null, { id: "a", attempts: 2, backoff: { fixedMs: 0 } });
    await reaches(jobs, "a", "failed");
    await open("queues/rewound/a");
    await page
      .locator(".depth-1", { hasText: /payfailed.*Error: staleafter 2 attempts/ })
      .waitFor();
    await button("Retry from step…").click();
    await act(page.getByRole("checkbox", { name: "quote" }), "Retry job", "The job was retried.");
    await button("Post message…").click();
    await page.getByLabel("Value, as JSON").fill('"thanks"');
    await button("Post").click();
    expect([await jobs.result("a"), ran]).toEqual(["thanks", ["load", "quote", "quote"]]);
  });

  it("retries, cancels and removes one job, but only after asking", async () => {
    const jobs = named("single");
    await addFailed(jobs, ["a", "b"]);
    await open("queues/single");
    const inRow = (id: string, name: string) => row(id).getByRole("button", { name });
    await inRow("b", "Remove…").click();
    await page.keyboard.press("Enter");
    await act(inRow("a", "Retry…"), "Retry job", "The job was retried.");
    expect(await jobs.counts()).toMatchObject({ waiting: 1, failed: 1 });
    await act(inRow("a", "Cancel…"), "Cancel job", "The job was canceled.");
    expect(await jobs.counts()).toMatchObject({ waiting: 0, failed: 1 });
    await act(inRow("b", "Remove…"), "Remove job", "The job was removed.");
    expect(await jobs.get("b")).toBeUndefined();
  });

  it("retries, runs, cancels and removes a whole state, and pauses and resumes", async () => {
    const jobs = named("bulk");
    await addFailed(jobs, ["a", "b"]);
    await jobs.add(null, { delayMs: hourMs });
    await open("queues/bulk");
    await act(button("Retry all…"), "Retry all", "2 jobs were retried.");
    await link("sleeping 1").click();
    await act(
      button("End all sleeps early…"),
      "End all sleeps early",
      "1 job was moved to waiting.",
    );
    await link("all").click();
    await button("Pause").click();
    await button("Resume").waitFor();
    expect(await jobs.status()).toMatchObject({ isPaused: true, counts: { waiting: 3 } });
    await act(button("Cancel all…"), "Cancel all", "3 jobs were canceled.");
    await button("Resume").click();
    await button("Pause").waitFor();
    await addFailed(jobs, ["c"]);
    await act(button("Remove all…"), "Remove all", "1 job was removed.");
    expect(Object.values(await jobs.counts())).toEqual([0, 0, 0, 0, 0]);
  });

  it("shows a job's attempts, steps and children as text, and sends it a signal", async () => {
    const [jobs, parts] = [named(markup("queue")), named(markup("parts"))];
    const id = markup("id");
    work(parts, () => Promise.reject(new PermanentFailure(markup("child"))));
    work(jobs, async (job) => {
      if (job.attempt === 1)
        throw Object.assign(new Error(markup("error")), { stack: markup("stack") });
      job.progress(markup("progress"));
      await job.step(markup("step"), () => markup("outcome"));
      await job.children(markup("children"), parts, [{ data: 1 }], { allSettled: true });
      return await job.waitFor(markup("signal"));
    });
    await jobs.add(markup("data"), { id, group: markup("group"), backoff: { fixedMs: 0 } });
    await expect.poll(async () => (await jobs.inspect(id))?.reason?.kind).toBe("signal");
    await open("queues");
    await link(shown("queue")).click();
    await link(shown("group")).click();
    await sees("in group");
    await picture("markup-list");
    await link(shown("id")).click();
    for (const field of [
      "data",
      "progress",
      "error",
      "stack",
      "step",
      "outcome",
      "children",
      "parts",
      "child",
      "signal",
    ])
      await sees(shown(field));
    await picture("markup-job");
    await button("Send signal…").click();
    await page.getByLabel("Value, as JSON").fill("not JSON");
    await button("Send").click();
    await page.getByLabel("Value, as JSON").fill(JSON.stringify(markup("result")));
    await button("Send").click();
    expect(await jobs.result(id)).toBe(markup("result"));
    await page.getByRole("region", { name: "Result" }).getByText(shown("result")).waitFor();
    await page.locator(".depth-2 a").click();
    await link(shown("id")).waitFor();
    await picture("markup-child");
  });

  it("shows and changes the jobs of BullMQ", async () => {
    setDefaultBackendFactory(bullmqBackend(engine.client()));
    onTestFinished(() => setDefaultBackendFactory());
    const bull = new BullQueue("orders", { connection: {} });
    const worker = new Worker(
      "orders",
      async (job) => {
        await job.log(markup("log"));
        throw new Error(markup("error"));
      },
      { connection: {} },
    );
    const failed = new Promise((resolve) => worker.once("failed", resolve));
    await bull.add(markup("name"), markup("data"));
    await failed;
    await worker.close();
    await open("queues");
    await link("orders").click();
    await row("1").getByText(shown("name")).waitFor();
    await page.locator(".failures a").click();
    await sees("with this cause");
    await link("1").click();
    for (const field of ["name", "data", "error", "log"]) await sees(shown(field));
    await picture("bullmq");
    await act(button("Retry…"), "Retry job", "The job was retried.");
    await sees("The queue has no worker.");
    expect(await bull.getJobState("1")).toBe("waiting");
    await bull.close();
  });

  it("pages through stored schedules, jumps to one, and changes it only after asking", async () => {
    const jobs = named("digests");
    const ids = Array.from({ length: 30 }, (_, at) => `c${10 + at}`);
    await Promise.all(ids.map((id) => jobs.schedule(id, "0 9 1 1 *", { customer: id })));
    await open("schedules");
    await link("30 schedules").click();
    await link("Next page").click();
    await row("c35").waitFor();
    expect(await page.locator("tbody tr").count()).toBe(5);
    const goTo = async (text: string) => {
      await page.getByRole("searchbox").fill(text);
      await page.keyboard.press("Enter");
    };
    await goTo("c2");
    await sees('None has the id "c2".');
    await goTo("c17");
    await page.locator('tr:first-child[aria-current][data-key="c17"]').waitFor();
    const opener = (name: string) => row("c17").getByRole("button", { name });
    await opener("Remove…").click();
    await button("Back").click();
    await act(opener("Pause…"), "Pause schedule", "The schedule was paused.");
    await row("c17").getByText("paused").waitFor();
    await picture("schedules");
    await act(opener("Resume…"), "Resume schedule", "The schedule was resumed.");
    expect((await jobs.getSchedule("c17"))?.isPaused).toBe(false);
    await act(opener("Remove…"), "Remove schedule", "The schedule was removed.");
    await sees("29 in all");
  });

  it("shows missed times, links schedules and their jobs, and shows deadlines and group rates", async () => {
    const config = { adminListen: "127.0.0.1:0", console: "readOnly" } as const;
    await using other = await EmbeddedEngine.startInMemory(config);
    const visit = (hash: string) => page.goto(`http://${other.adminAddress}/#${hash}`);
    const jobs = queue(other.client(), "tenants");
    await jobs.configure({ group: { concurrency: 2, rate: { max: 5, perMs: 60_000 } } });
    await jobs.add(null, { id: "a", delayMs: hourMs, deadline: new Date("2099-01-01") });
    const id = markup("schedule");
    await jobs.schedule(id, "* * * * * *", markup("data"), { group: markup("group") });
    await jobs.schedule("skips", "* * * * * *", null, { graceMs: 1 });
    await page.route("**/api/queue-schedules", async (route) => {
      const json = await (await route.fetch()).json();
      await route.fulfill({ json: { ...json, now: json.now + hourMs } });
    });
    await visit("queues");
    await link("2 schedules").click();
    await row("skips").getByText("overdue").waitFor();
    await page.unrouteAll({ behavior: "wait" });
    await sees(/has been due since .*, and 1 more is due\. The queue has no worker\./);
    const ran = Promise.withResolvers<string>();
    await other.skipTime(10_000);
    work(jobs, (job) => job.schedule?.id === id && ran.resolve(job.id));
    await jobs.result(await ran.promise);
    await jobs.pauseSchedule(id);
    await visit("queues/tenants");
    await sees("2 jobs at a time, 5 jobs per 1 min");
    await row("a")
      .getByText(/^deadline in /)
      .waitFor();
    await picture("tenants");
    await link(shown("schedule")).click();
    await row("skips")
      .getByText(/^missed \d{4}-/)
      .waitFor();
    expect(await page.locator("tbody button").count()).toBe(0);
    await picture("schedules-missed");
    await page.locator("tr[aria-current]").getByRole("link", { name: /UTC$/ }).click();
    await page
      .getByRole("region", { name: "Details" })
      .getByRole("link", { name: shown("schedule") })
      .waitFor();
    await visit("queues/tenants/a");
    await sees("2099-01-01 00:00:00 UTC");
    // The page must not keep calling an engine that has closed.
    await page.goto("about:blank");
  });

  it("charts the last hour, and fits a phone", async () => {
    await expect
      .poll(async () => (await named("single").history()).some(({ failed }) => failed))
      .toBe(true);
    await page.setViewportSize({ width: 390, height: 844 });
    await page.emulateMedia({ colorScheme: "dark" });
    await open("queues/single");
    await page.locator(".legend", { hasText: "completed 0failed 2in the last hour" }).waitFor();
    await page.locator(".attempts .legend", { hasText: "of jobs and steps 2in" }).waitFor();
    expect(await page.locator("figure canvas").count()).toBe(4);
    const job = `queues/${encodeURIComponent(markup("queue"))}/${encodeURIComponent(markup("id"))}`;
    for (const [name, hash, text] of [
      ["overview", "overview", "attention"],
      ["queue", "queues/backoff", "backing off"],
      ["job", job, "Timeline"],
      ["schedules", "schedules/digests?from=c36", "29 in all"],
    ] as const) {
      await open(hash);
      await sees(text);
      await picture(`phone-${name}`);
    }
  });

  it("names the jobs that have run for over a minute, with their steps, but not as a problem", async () => {
    for (const id of ["a", "b"])
      await vi.waitUntil(async () => (await reports.inspect(id))?.runningSteps, 30_000);
    await page.route("**/api/health", async (route) => {
      const health = await (await route.fetch()).json();
      await route.fulfill({ json: { ...health, now: health.now + 300_000 } });
    });
    await page.goto(`http://${healthy.adminAddress}/`);
    for (const id of ["a", "b"])
      await sees(
        new RegExp(
          `Job ${id} of queue reports started .+ min ago, and has been in step render-${id}`,
        ),
      );
    await sees("Nothing is wrong.");
    await link("b").click();
    await page.unrouteAll({ behavior: "wait" });
    await page.locator(".depth-1", { hasText: "step render-brunning" }).waitFor();
  });
});

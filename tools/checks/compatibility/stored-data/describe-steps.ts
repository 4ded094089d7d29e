import { basename } from "node:path";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from "vitest";
import type { EngineClient } from "../../../../src/index.ts";
import { queue } from "../../../../src/jobs/index.ts";
import { Fixture } from "./describe-fixtures.ts";
import { UNRECEIVED } from "./fill-steps.ts";
import { HOUR_MS } from "./job-content.ts";
import {
  openStepQueues,
  readOutput,
  readSteps,
  type StepQueues,
  stepHandler,
} from "./step-handlers.ts";

const patience = { timeoutMs: 20_000 };

/** The node that the tests of one fixture share. Each test finishes only its own jobs. */
interface Opened extends StepQueues {
  readonly client: EngineClient;
  readonly recordedAt: number;
  /** The jobs as the release inspected them, by their data. */
  readonly content: object;
}

/**
 * Declares tests that finish the jobs that a release has paused, through the public API. `Date` is
 * frozen at the time of the recording until a test moves it.
 */
export function describeSteps(folder: string): void {
  describe("has jobs with steps that", () => {
    const fixture = new Fixture(folder);
    const { recordedAt, content } = fixture.expected.steps!;
    const opened = { recordedAt, content } as Opened;
    beforeAll(async () => {
      await fixture.unpack();
      await fixture.open();
      const client = fixture.engines[0]!.client();
      Object.assign(opened, { client }, openStepQueues(queue, client));
    });
    afterAll(() => fixture.remove());
    beforeEach(() => void vi.useFakeTimers({ toFake: ["Date"], now: recordedAt }));
    afterEach(() => void vi.useRealTimers());

    it("are inspected as the release inspected them", async () => {
      expect(await readSteps(opened)).toMatchObject(content);
    });
    const tests =
      basename(folder) === "killed-with-journals"
        ? [testJournals, testStreams]
        : [testSignals, testChildren, testDedupeAndTimes];
    for (const test of tests) test(opened);
  });
}

function testSignals(opened: Opened): void {
  it("refuse a signal that they already have, or whose wait has timed out", async () => {
    expect(await opened.flows.send("early", "early", "again")).toBe(false);
    expect(await opened.flows.send("timed-out", "never", "late")).toBe(false);
  });

  it.each([
    ["a wait without a timeout", "signal", "sent"],
    ["a wait with a timeout", "timeout met", "sent"],
    ["a wait that has timed out", "timed-out", [null, "sent"]],
    ["a signal that came early", "early", ["sent", "early"]],
    ["a race that its first wait has won", "race left", ["after left by old", "sent"]],
    ["a race that its second wait has won", "race right", ["after right by old", "sent"]],
  ])("continue after %s", async (_, id, middle) => {
    expect(await opened.flows.send(id, "go", "sent")).toBe(true);
    await expectFinish(opened, { [id]: resumed(middle) }, [`${id}: last`]);
  });

  it("decide a race that was still open", async () => {
    const id = "race open";
    for (const name of ["right", "go"]) await opened.flows.send(id, name, name);
    const runs = [`${id}: after right`, `${id}: last`];
    await expectFinish(opened, { [id]: resumed(["after right by new", "go"]) }, runs);
  });

  it("get their stored values, and do not repeat the writes of a step", async () => {
    expect(await opened.client.getString("written-by-step")).toBe("once");
    await opened.client.delete("written-by-step");
    await opened.flows.send("values", "go", "sent");
    const values = resumed([null, null, { list: [1.5, "значение"] }, "sent"]);
    await expectFinish(opened, { values }, ["values: last"]);
    expect(await opened.client.getString("written-by-step")).toBeUndefined();
  });
}

function testChildren(opened: Opened): void {
  it.each([
    ["their only child", "child", "signal of child", resumed("sent")],
    [
      "the last of their children",
      "children",
      "signal 1 of children",
      [ranBy("old", "plain 0 of children"), resumed("sent"), ranBy("old", "plain 2 of children")],
    ],
    ["the sibling of a failed child", "settled", "signal 1 of settled", ["rejected", "fulfilled"]],
  ])("are woken by %s", async (_, id, child, middle) => {
    await opened.pieces.send(idOf(opened, child), "go", "sent");
    await expectFinish(opened, { [id]: resumed(middle) }, [`${child}: last`, `${id}: last`]);
  });

  it("complete when a failed parent is retried, and run only its failed children", async () => {
    await expect(opened.flows.result("failed")).rejects.toMatchObject({ name: "JobFailedError" });
    expect(await opened.flows.retry("failed")).toBe(true);
    const { results, runs } = await finish(opened, ["failed"]);
    // A failed child may continue, or be replaced by a new job that has no stored steps.
    const retried = [expect.stringMatching(/^first by/), "broken by new", "last by new"];
    expect(results.failed).toEqual(resumed([retried, ranBy("old", "plain 1 of failed"), retried]));
    expect(runs.filter((run) => !/^throws . of failed: first/.test(run)).sort()).toEqual([
      "failed: last",
      ...[0, 2].flatMap((at) => [`throws ${at} of failed: broken`, `throws ${at} of failed: last`]),
    ]);
  });
}

function testDedupeAndTimes(opened: Opened): void {
  it("run after the paused job that has their dedupe key", async () => {
    const ahead = idOf(opened, "signal ahead");
    const behind = idOf(opened, "plain behind");
    await opened.flows.send(ahead, "go", "sent");
    const results = { [ahead]: resumed("sent"), [behind]: ranBy("new", "plain behind") };
    const runs = ["signal ahead: last", "plain behind: first", "plain behind: last"];
    await expectFinish(opened, results, runs);
  });

  it("continue when their sleep, timeout, backoff, delay or debounce ends", async () => {
    const id = idOf(opened, "plain debounced");
    const options = { dedupe: "debounced", debounceMs: HOUR_MS };
    expect(await opened.flows.add("plain newer", options)).toMatchObject({ id, added: false });
    vi.setSystemTime(opened.recordedAt + 2 * HOUR_MS);
    const wanted = {
      sleep: resumed(null),
      "timeout missed": resumed(null),
      throws: resumed("broken by new"),
      "signal unstarted": ranBy("new", "go"),
      [id]: ranBy("new", "plain newer"),
    };
    const { results, runs } = await finish(opened, Object.keys(wanted));
    expect(results).toEqual(wanted);
    expect(runs).toEqual([...new Set(runs)]);
    expect(runs.filter((run) => run.endsWith(": first")).sort()).toEqual([
      "plain newer: first",
      "signal unstarted: first",
    ]);
  });
}

function testJournals(opened: Opened): void {
  // This comes first, because any worker continues the canceled job.
  it("throw a pending graceful cancellation into the handler, which undoes its work", async () => {
    const canceled = resumed(["JobCanceledError", "release by new"]);
    await expectFinish(opened, { canceled }, ["canceled: release", "canceled: last"]);
  });

  it.each([
    ["caught", "RangeError"],
    ["caught with attempts", "StepFailedError"],
  ])("replay the catch block of the job %s, and not its failed step", async (id, name) => {
    await opened.flows.send(id, "go", "sent");
    const result = resumed([name, "the step went wrong", "fallback by old", "sent"]);
    await expectFinish(opened, { [id]: result }, [`${id}: last`]);
  });

  it("keep the winner of a race whose loser has finished too", async () => {
    await opened.flows.send("decided", "go", "sent");
    const decided = resumed(["after fast by old", "slow", "sent"]);
    await expectFinish(opened, { decided }, ["decided: last"]);
  });

  it("retry a step after its backoff, with its count of attempts and its idempotency key", async () => {
    const { steps } = (await opened.flows.inspect("backoff"))!;
    // The workers of the earlier tests have not ended the backoff.
    expect(steps.at(-1)).toMatchObject({ name: "flaky", attempts: 2, error: { name: "Error" } });
    vi.setSystemTime(opened.recordedAt + 2 * HOUR_MS);
    await using _ = opened.flows.work(stepHandler("new"), { onError: () => undefined });
    // The release has thrown the key as the message of its error.
    const idempotencyKey = steps.at(-1)!.error!.message;
    expect(await opened.flows.result("backoff", patience)).toEqual(
      resumed({ attempt: 3, idempotencyKey }),
    );
    await expect(opened.flows.result("backoff in vain", patience)).rejects.toMatchObject({
      cause: { name: "StepFailedError", message: expect.stringContaining("after 3 attempts") },
    });
  });
}

function testStreams(opened: Opened): void {
  it("receive each stored message once and in order, before a new one", async () => {
    for (const id of ["received", UNRECEIVED[0]!])
      expect(await opened.flows.post("mailbox", "again", { id })).toBe(false);
    await opened.flows.post("mailbox", "end");
    await opened.flows.send("mailbox", "go", "sent");
    const mailbox = resumed(["received", ...UNRECEIVED, "end"]);
    await expectFinish(opened, { mailbox }, ["mailbox: last"]);
  });

  it("continue their output after the stored values, and repeat none", async () => {
    const stored = await readOutput(opened.flows, "output");
    const value = { list: [1.5, "значение"] };
    expect(stored).toMatchObject([
      { value: "before by old" },
      { step: "answer", value: "attempt 1" },
      { step: "answer", value },
      { step: "answer", kind: "restart", from: stored[1]?.cursor },
      { step: "answer", value: "attempt 2" },
      { step: "answer", value },
      { value: "between by old" },
    ]);
    await opened.flows.send("output", "go", "sent");
    await expectFinish(opened, { output: resumed(null) }, ["output: last"]);
    const added = await readOutput(opened.flows, "output", stored.at(-1)!.cursor);
    expect(added).toMatchObject([{ value: "after by new" }]);
    expect(await readOutput(opened.flows, "output")).toEqual([...stored, ...added]);
  });
}

/** The result of a job that the release has started and the current build has finished. */
function resumed(middle: unknown): unknown[] {
  return ["first by old", middle, "last by new"];
}

/** The result of a job that one build has run from start to end. */
function ranBy(build: "old" | "new", middle: unknown): unknown[] {
  return [`first by ${build}`, middle, `last by ${build}`];
}

/** A list of delayed jobs could miss the job, because a worker replays the last pauses of a killed one. */
function idOf({ content }: Opened, data: string): string {
  return (content as Record<string, { id: string }>)[data]!.id;
}

/** Works until these jobs have completed. Returns their results by id, and every step that ran. */
async function finish({ flows, pieces }: Opened, ids: readonly string[]) {
  const runs: string[] = [];
  await using _parents = flows.work(stepHandler("new", runs));
  await using _children = pieces.work(stepHandler("new", runs));
  const results: Record<string, unknown> = {};
  for (const id of ids) results[id] = await flows.result(id, patience);
  return { results, runs };
}

async function expectFinish(opened: Opened, results: object, runs: string[]): Promise<void> {
  expect(await finish(opened, Object.keys(results))).toEqual({ results, runs });
}

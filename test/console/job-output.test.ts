import { describe, expect, it } from "vitest";
import type { AbstractKvClient } from "../../src/client/api/kv/abstract-kv-client.ts";
import { readJobOutput } from "../../src/console/api/job-output.ts";
import { withoutWrites } from "../../src/console/api/read-only.ts";
import type { OutputEntry } from "../../src/console/queue-types.ts";
import { outputTail } from "../../src/console/queues/output-tail.ts";
import { clientStore } from "../../src/console/store/client-store.ts";
import { passagesOf, passageText } from "../../src/console/web/output-passages.ts";
import { testQueue } from "../jobs/engine-bed.ts";

const text = (text: string, step?: string) => ({ kind: "text", text, step });
const restart = (from: number, step?: string) => ({ kind: "restart", from: String(from), step });
const numbered = (events: readonly object[]) =>
  events.map((event, at) => ({ ...event, at, cursor: String(at) }) as OutputEntry);

/** Outdated passages start with `~`, and a restart or gap is its kind. */
function shown(...events: object[]): string[] {
  return passagesOf(numbered(events)).map(
    (passage) =>
      (passage.isOutdated ? "~" : "") + (passageText(passage) || passage.entries[0].kind),
  );
}

describe("the output on a job's page", () => {
  it.each([
    { name: "tokens", values: ["Hel", "lo", " wor", "ld"], joined: "Hello world" },
    { name: "runs of tokens", values: ["It is", " a fine", " day"], joined: "It is a fine day" },
    { name: "tokens without spaces", values: ["你", "好"], joined: "你好" },
    { name: "lines", values: ["read it\n", "done\n"], joined: "read it\ndone\n" },
    { name: "lines without breaks", values: ["read it", "done"], joined: "read it\ndone\n" },
  ])("joins $name", ({ values, joined }) => {
    expect(shown(...values.map((value) => text(value)))).toEqual([joined]);
  });

  it("gives JSON a line of its own", () => {
    expect(shown(text("a"), { kind: "json", text: "{}" }, text("b"))).toEqual(["a\n{}\nb"]);
  });

  it("keeps steps apart, and outdates only the one that has started over", () => {
    const before = [text("a", "x"), text("1", "y"), text("b", "x")];
    expect(shown(...before, restart(0, "x"), text("c", "x"), text("2", "y"))).toEqual([
      "~ab",
      "12",
      "restart",
      "c",
    ]);
  });

  it("keeps what came before the point of a restart, and joins nothing across a gap", () => {
    const events = [
      text("a"),
      text("b"),
      restart(1),
      text("c", "x"),
      { kind: "dropped" },
      text("d", "x"),
    ];
    expect(shown(...events)).toEqual(["a", "~b", "restart", "c", "dropped", "d"]);
  });

  it("keeps the last 10,000 values", () => {
    const tail = outputTail(numbered(Array.from({ length: 10_001 }, () => text(""))));
    expect([tail.length, tail[0]!.cursor]).toEqual([10_000, "1"]);
  });

  it("reaches the end of a long output in bounded reads, without the means to write", async () => {
    const { client, jobs } = await testQueue();
    jobs.work((job) => {
      for (let at = 0; at < 42; at++) job.emit(String(at).padEnd(50_000));
      job.emit(Buffer.from("42"));
    });
    const { id } = await jobs.add(null);
    await jobs.result(id);
    const store = clientStore(client as AbstractKvClient);
    const context = withoutWrites({ store, withAdmin: () => Promise.reject() });
    const read = async (after?: string) => {
      const { entries, ...rest } = await readJobOutput({ name: "q", id, after }, context);
      return { values: entries.map((entry) => "text" in entry && Number(entry.text)), ...rest };
    };
    const first = await read();
    expect(first).toMatchObject({ values: [36, 37, 38, 39], isCut: true, more: true });
    expect(await read(first.next)).toMatchObject({
      values: [40, 41, 42],
      isCut: false,
      more: false,
    });
    await jobs.remove(id);
    expect(await read()).toMatchObject({ values: [], more: false });
  });
});

import { describe, expect, it } from "vitest";
import { WriteJournal } from "./write-journal.ts";

/** Creates a journal whose watch starts after revision 10. */
function journal(keys = 2): WriteJournal {
  const started = new WriteJournal(keys);
  started.watchBegan(10);
  return started;
}

describe("WriteJournal", () => {
  it("accepts puts whose watch events arrive before or after their response", () => {
    const writes = journal();
    const [first, second] = [writes.call()!, writes.call()!];
    expect(writes.call()).toBeUndefined();
    writes.delivered(first, 11);
    writes.deliveredUntil(11);
    writes.acknowledged(first, 11);
    writes.acknowledged(second, 12);
    expect(writes.undelivered).toBe(1);
    writes.delivered(second, 12);
    writes.deliveredUntil(12);
    writes.compare(
      new Map([
        [first.key, { number: first.number, revision: 11 }],
        [second.key, { number: second.number, revision: 12 }],
      ]),
    );
    expect(writes).toMatchObject({ problems: [], undelivered: 0 });
  });

  it("allows a put with an unknown outcome to be applied at most once", () => {
    const writes = journal();
    const [one, other] = [writes.call()!, writes.call()!];
    writes.unknown(one);
    writes.unknown(other);
    writes.delivered(one, 11);
    writes.compare(new Map([[one.key, { number: one.number, revision: 11 }]]));
    expect(writes.problems).toEqual([]);
    writes.delivered(one, 12);
    expect(writes.problems).toEqual([expect.stringMatching(/delivered twice/)]);
  });

  it.each([
    {
      name: "an acknowledged put that the watch skips",
      problem: /revision 11, was skipped/,
      act: (writes: WriteJournal) => {
        writes.acknowledged(writes.call()!, 11);
        writes.deliveredUntil(12);
      },
    },
    {
      name: "a put that the watch skipped before it was acknowledged",
      problem: /revision 11, was skipped/,
      act: (writes: WriteJournal) => {
        writes.deliveredUntil(12);
        writes.acknowledged(writes.call()!, 11);
      },
    },
    {
      name: "a refused put that is delivered",
      problem: /was refused but delivered/,
      act: (writes: WriteJournal) => {
        const put = writes.call()!;
        writes.delivered(put, 11);
        writes.refused(put);
      },
    },
    {
      name: "a put delivered at the wrong revision",
      problem: /acknowledged as revision 11 but delivered as 12/,
      act: (writes: WriteJournal) => {
        const put = writes.call()!;
        writes.acknowledged(put, 11);
        writes.delivered(put, 12);
      },
    },
    {
      name: "an acknowledged key that is gone",
      problem: /key 0 is gone/,
      act: (writes: WriteJournal) => {
        writes.acknowledged(writes.call()!, 5);
        writes.compare(new Map());
      },
    },
    {
      name: "a value older than the last acknowledged one",
      problem: /key 0 holds put 1, but put 2 was acknowledged last/,
      act: (writes: WriteJournal) => {
        writes.acknowledged(writes.call()!, 5);
        writes.acknowledged(writes.call()!, 6);
        writes.compare(new Map([[0, { number: 1, revision: 5 }]]));
      },
    },
  ])("finds $name", ({ act, problem }) => {
    const writes = journal(1);
    act(writes);
    expect(writes.problems).toEqual([expect.stringMatching(problem)]);
  });

  it("ignores revisions from before the watch began", () => {
    const writes = journal();
    writes.acknowledged(writes.call()!, 9);
    writes.acknowledged(writes.call()!, 15);
    writes.watchBegan(20);
    writes.deliveredUntil(30);
    expect(writes).toMatchObject({ problems: [], undelivered: 0 });
  });
});

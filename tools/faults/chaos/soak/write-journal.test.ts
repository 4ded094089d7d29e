import { describe, expect, it } from "vitest";
import { WriteJournal } from "./write-journal.js";

/** Some keys, watched from behind revision 10 on. */
function journal(keys = 2): WriteJournal {
  const started = new WriteJournal(keys);
  started.watchBegan(10);
  return started;
}

describe("WriteJournal", () => {
  it("is content with puts that are told before or after their answer", () => {
    const writes = journal();
    const [first, second] = [writes.call()!, writes.call()!];
    expect(writes.call()).toBeUndefined();
    writes.told(first, 11);
    writes.toldUntil(11);
    writes.acknowledged(first, 11);
    writes.acknowledged(second, 12);
    expect(writes.untold).toBe(1);
    writes.told(second, 12);
    writes.toldUntil(12);
    writes.compare(
      new Map([
        [first.key, { number: first.number, revision: 11 }],
        [second.key, { number: second.number, revision: 12 }],
      ]),
    );
    expect(writes).toMatchObject({ problems: [], untold: 0 });
  });

  it("lets a put of unknown outcome happen once, or never", () => {
    const writes = journal();
    const [one, other] = [writes.call()!, writes.call()!];
    writes.unknown(one);
    writes.unknown(other);
    writes.told(one, 11);
    writes.compare(new Map([[one.key, { number: one.number, revision: 11 }]]));
    expect(writes.problems).toEqual([]);
    writes.told(one, 12);
    expect(writes.problems).toEqual([expect.stringMatching(/told twice/)]);
  });

  it.each([
    {
      name: "an acknowledged put that the watch passes over",
      problem: /revision 11, was left out/,
      act: (writes: WriteJournal) => {
        writes.acknowledged(writes.call()!, 11);
        writes.toldUntil(12);
      },
    },
    {
      name: "one that it had passed over before the answer",
      problem: /revision 11, was left out/,
      act: (writes: WriteJournal) => {
        writes.toldUntil(12);
        writes.acknowledged(writes.call()!, 11);
      },
    },
    {
      name: "a refused put that is told",
      problem: /was refused, and was told/,
      act: (writes: WriteJournal) => {
        const put = writes.call()!;
        writes.told(put, 11);
        writes.refused(put);
      },
    },
    {
      name: "another revision than was acknowledged",
      problem: /acknowledged as revision 11 and told as 12/,
      act: (writes: WriteJournal) => {
        const put = writes.call()!;
        writes.acknowledged(put, 11);
        writes.told(put, 12);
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
      name: "an older value than was acknowledged last",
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

  it("does not judge what came before the watch", () => {
    const writes = journal();
    writes.acknowledged(writes.call()!, 9);
    writes.acknowledged(writes.call()!, 15);
    writes.watchBegan(20);
    writes.toldUntil(30);
    expect(writes).toMatchObject({ problems: [], untold: 0 });
  });
});

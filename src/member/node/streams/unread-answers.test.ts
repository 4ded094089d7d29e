import { beforeEach, describe, expect, it } from "vitest";
import { VirtualClock } from "../driver/testing/virtual-clock.ts";
import { type AnswerReader, UnreadAnswers } from "./unread-answers.ts";

let clock: VirtualClock;
let answers: UnreadAnswers;
let dropped: string[];
let told: [number, number][];
beforeEach(() => {
  clock = new VirtualClock();
  [dropped, told] = [[], []];
  const onEnded = (calls: number, stillMs: number): void => void told.push([calls, stillMs]);
  answers = new UnreadAnswers({ clock, bytesMax: 100, onEnded });
});

describe("the limit on unread responses", () => {
  it("ends the longest-stalled calls when it is exceeded", () => {
    const first = open("first", 40);
    clock.stall(500);
    open("second", 40);
    const reading = open("reading", 15);
    clock.stall(600);
    reading.unread(10);
    clock.stall(500);
    expect(answers.hasRoom).toBe(true);
    reading.unread(30);
    expect(dropped).toEqual(["first"]);
    expect(told).toEqual([[1, 1_600]]);
    expect(answers).toMatchObject({ bytes: 70, endedCalls: 1, hasRoom: true });
    first.unread(0);
    expect(answers.bytes).toBe(70);
  });

  it("spares calls that made progress recently, and reports no free capacity in the meantime", () => {
    open("one", 60);
    open("other", 60);
    clock.stall(999);
    expect(answers.hasRoom).toBe(false);
    clock.stall(pauseMs);
    expect(answers.hasRoom).toBe(true);
    expect(dropped).toEqual(["one"]);
  });

  it("counts a shared response only once", () => {
    const shared = { bytes: 70, holders: 0 };
    const readers = ["a", "b", "c"].map((name) => open(name, 1));
    for (const reader of readers) reader.hold(shared);
    expect(answers.bytes).toBe(73);
    readers[0]?.release(shared);
    readers[0]?.release(shared);
    readers[1]?.close();
    expect(answers.bytes).toBe(72);
    readers[2]?.close();
    expect(answers.bytes).toBe(1);
  });
});

const pauseMs = 100;

function open(name: string, bytes: number): AnswerReader {
  const reader = answers.open(() => dropped.push(name));
  reader.unread(bytes);
  return reader;
}

import { expect, it } from "vitest";
import { readSchedules, schedulesRoot } from "./read-schedules.ts";
import { encodeRecord, type ScheduleState } from "./schedule-record.ts";

const at = (hours: number): number => Date.UTC(2026, 0, 1, hours);
const ran: ScheduleState = {
  slotMs: at(3),
  isDone: true,
  runs: [{ fromMs: at(1), toMs: at(3) }],
  plan: "Europe/Berlin 0 * * * *",
};
const pair = (key: string, value: string) => {
  return { key: schedulesRoot + key, value: Buffer.from(value), modRevision: 1 };
};
const expected = {
  name: "clean up",
  cron: "0 * * * *",
  timezone: "Europe/Berlin",
  lastAt: at(3),
  isManual: false,
  nextAt: at(5),
};

it.each<{ how: string; state: Partial<ScheduleState>; told: object; isRunning?: boolean }>([
  { how: "finished successfully", state: {}, told: { state: "done" } },
  { how: "failed", state: { outcome: "failed" }, told: { state: "failed" } },
  { how: "runs", state: { isDone: false }, isRunning: true, told: { state: "running" } },
  { how: "was abandoned by its process", state: { isDone: false }, told: { state: "stopped" } },
  {
    how: "skipped a time after its last run",
    state: { leftOut: { slotMs: at(4), atMs: at(4) } },
    told: { state: "done", skippedAt: at(4) },
  },
  {
    how: "has never run",
    state: { runs: [] },
    told: { state: "never", lastAt: undefined },
  },
])("reports a schedule that $how", ({ state, told, isRunning }) => {
  const pairs = [pair("clean%20up/record", encodeRecord({ ...ran, ...state }))];
  if (isRunning) pairs.push(pair("clean%20up/run", "id"));
  expect(readSchedules(pairs, at(4) + 1)).toEqual([{ ...expected, ...told }]);
});

it("reads the shorter records of version 0.1, and skips keys that no schedule can have", () => {
  const pairs = [
    pair("old/record", `${at(3)} done`),
    pair("%/record", `${at(3)} done`),
    pair("other/key", "something else"),
  ];
  expect(readSchedules(pairs, at(4))).toMatchObject([
    { name: "old", state: "done", lastAt: at(3), cron: undefined, nextAt: undefined },
  ]);
});

it.each([
  { how: "is malformed", record: "something else", says: 'schedule "clean up" is malformed' },
  {
    how: "has a time zone that is unknown here",
    record: encodeRecord({ ...ran, plan: "Mars/Olympus 0 * * * *" }),
    says: "Mars/Olympus",
  },
])("reports a schedule whose record $how as unreadable", ({ record, says }) => {
  expect(readSchedules([pair("clean%20up/record", record)], at(4))).toEqual([
    {
      name: "clean up",
      state: "unreadable",
      isManual: false,
      error: expect.stringContaining(says),
    },
  ]);
});

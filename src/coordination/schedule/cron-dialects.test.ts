import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { cronTimes } from "./cron-times.ts";

/** A Wednesday. */
const nowMs = Date.parse("2027-01-06T10:20:30Z");

function nextTwo(expression: string): string[] {
  const times = cronTimes(expression, "UTC");
  const first = times.next(nowMs) ?? Number.NaN;
  return [first, times.next(first) ?? Number.NaN].map((ms) =>
    new Date(ms).toISOString().slice(5, 16),
  );
}

describe("cron dialects", () => {
  it.each([
    ["AWS", "0 12 * * ? *", "01-06T12:00", "01-07T12:00"],
    ["AWS", "0 18 ? * MON-FRI *", "01-06T18:00", "01-07T18:00"],
    ["AWS", "0 9 ? * 2 *", "01-11T09:00", "01-18T09:00"],
    ["AWS", "0 9 ? * 1-1 *", "01-10T09:00", "01-17T09:00"],
    ["AWS", "0 9 ? * 6L *", "01-29T09:00", "02-26T09:00"],
    ["AWS", "0 9 ? * 3#2 *", "01-12T09:00", "02-09T09:00"],
    ["AWS", "0 9 L 2-3 ? *", "02-28T09:00", "03-31T09:00"],
    ["Quartz", "0 0 12 ? * FRI#3", "01-15T12:00", "02-19T12:00"],
    ["Quartz", "0 0 12 ? * 1-7", "01-06T12:00", "01-07T12:00"],
    ["Quartz", "0 0 12 */1 * ?", "01-06T12:00", "01-07T12:00"],
    ["Spring", "0 0 12 * * 2", "01-12T12:00", "01-19T12:00"],
    ["Kubernetes", "0 12 ? * 2", "01-12T12:00", "01-19T12:00"],
    ["crontab", "0 0 13 * 5", "01-08T00:00", "01-13T00:00"],
    ["crontab", "0 0 */1 * MON", "01-11T00:00", "01-18T00:00"],
    ["crontab", "0 0 * * sun-sun", "01-10T00:00", "01-17T00:00"],
    ["croner", "0 0 9 1-7 * +MON", "02-01T09:00", "03-01T09:00"],
  ])("reads the %s expression %s as its source does", (_, expression, ...expected) => {
    expect(nextTwo(expression)).toEqual(expected);
  });

  it.each([
    ["0 0 12 ? * 2-6", "means MON-FRI in Quartz but TUE-SAT in Spring"],
    ["0 0 12 ? * 6#3", "means FRI#3 in Quartz but SAT#3 in Spring"],
    ["0 12 * * ? 2027", '(the year) must be "*"'],
    ["0 12 ? * 0 *", "<0>"],
    ["H 3 * * *", "(H)"],
    ["cron(0 12 * * ? *)", "the year"],
    ["CRON_TZ=Asia/Tokyo 0 9 * * *", "illegal characters"],
  ])("rejects %s and says why", (expression, why) => {
    expect(() => cronTimes(expression, "UTC")).toThrow(why);
  });

  it.each([
    ["0 0 12 * * */2", "from Monday in Spring", "01-07T12:00"],
    ["0 0 9 1-7 * MON", "+MON to require both, or leave out the seconds", "01-07T09:00"],
    ["0 0 */2 * MON", "+MON to require both, or use a range", "01-07T00:00"],
    ["0 0 1 * */2", "some schedulers require both", "01-07T00:00"],
  ])("keeps the released meaning of %s, and reports the doubt", (expression, why, next) => {
    const doubts: string[] = [];
    cronTimes(expression, "UTC", (doubt) => doubts.push(doubt));
    expect(doubts).toEqual([expect.stringContaining(why)]);
    expect(nextTwo(expression)[0]).toBe(next);
  });

  it("never falls back to the machine's time zone", () => {
    expect(() => cronTimes("0 9 * * *", "")).toThrow("the time zone must be a name");
  });

  it("finds the same times in every dialect as a search through the calendar", async () => {
    const names = ["SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"];
    const some = (min: number, max: number) => {
      return fc.uniqueArray(fc.integer({ min, max }), { minLength: 1, maxLength: 3 });
    };
    const plans = fc.record({
      minute: fc.nat(59),
      hour: fc.nat(23),
      months: some(1, 12),
      days: some(1, 28),
      weekdays: some(0, 6),
      isWeekly: fc.boolean(),
    });
    await fc.assert(
      fc.property(plans, ({ minute, hour, months, days, weekdays, isWeekly }) => {
        const fields = (any: string, spell: (weekday: number) => unknown) => {
          const [day, weekday] = isWeekly ? [any, weekdays.map(spell)] : [days, any];
          return `${minute} ${hour} ${day} ${months} ${weekday}`;
        };
        const spellings = [
          fields("*", (weekday) => weekday),
          `0 ${fields("*", (weekday) => weekday || 7)}`,
          `0 ${fields("?", (weekday) => names[weekday])}`,
          `${fields("?", (weekday) => weekday + 1)} *`,
        ];
        const search = (stepDays: 1 | -1): number => {
          for (let day = 6; ; day += stepDays) {
            const date = new Date(Date.UTC(2027, 0, day, hour, minute));
            const isDay = isWeekly
              ? weekdays.includes(date.getUTCDay())
              : days.includes(date.getUTCDate());
            const isAhead = (date.getTime() - nowMs) * stepDays > 0;
            if (isAhead && isDay && months.includes(date.getUTCMonth() + 1)) return date.getTime();
          }
        };
        for (const spelling of spellings) {
          const times = cronTimes(spelling, "UTC");
          expect([times.latest(nowMs), times.next(nowMs)], spelling).toEqual([
            search(-1),
            search(1),
          ]);
        }
      }),
      { seed: 43, numRuns: 40 },
    );
  });
});

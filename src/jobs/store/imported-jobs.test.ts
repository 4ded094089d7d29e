import { describe, expect, it } from "vitest";
import { sortable } from "../core/sortable.ts";
import { BEFORE_ALL, ImportedJobs } from "./imported-jobs.ts";
import { parse } from "./job-record.ts";
import { cursorOf, RESTART, VALUE } from "./stored-output.ts";

function converter() {
  const jobs = new ImportedJobs();
  return (key: string, value: object) => {
    const pair = jobs.convert("q/", { key, value: Buffer.from(JSON.stringify(value)) });
    return [pair.key, parse(pair.value)];
  };
}

describe("ImportedJobs", () => {
  it("moves a place in line, and every reference to it", () => {
    const convert = converter();
    const [old, moved] = ["open/ready-v2/dlflsc15o", "open/ready-v2/dlflsa0c15o"];
    expect(BEFORE_ALL).toBe(sortable(0));
    expect(convert(old, {})).toEqual([moved, {}]);
    expect(convert("next/g", { key: old })[1]).toEqual({ key: moved });
    expect(convert("open/active/1", { from: old })[1]).toEqual({ from: moved });
    expect(convert("job/1", { key: old, pause: { from: old } })[1]).toEqual({
      key: moved,
      pause: { from: moved },
    });
  });

  it.each(["permit/a%2Fb/", "live/permit/"])(
    "moves the permits under %s before new ones",
    (prefix) => {
      expect(converter()(`${prefix}c15o`, {})[0]).toBe(`${prefix}a0c15o`);
    },
  );

  it("numbers the output of all attempts in one sequence, and starts again for the next job", () => {
    const convert = converter();
    const value = [VALUE, 0, 0, "v"];
    convert(`step/a11/_output/${cursorOf(500, 1)}`, {
      token: 500,
      first: 0,
      events: [value, value],
    });
    const events = [[RESTART, 0, 0, cursorOf(500, 1)], value];
    expect(
      convert(`step/a11/_output/${cursorOf(900, 1)}`, { token: 900, first: 0, events }),
    ).toEqual([
      `step/a11/_output/${cursorOf(0, 3)}`,
      { token: 0, first: 2, events: [[RESTART, 0, 0, cursorOf(0, 1)], value] },
    ]);
    const source = { first: cursorOf(500, 0), open: cursorOf(900, 1) };
    expect(convert("step/a11/_source/after/x", source)[1]).toEqual({
      first: cursorOf(0, 0),
      open: cursorOf(0, 3),
    });
    const [key] = convert(`step/a12/_output/${cursorOf(900, 0)}`, {
      token: 900,
      first: 0,
      events: [value],
    });
    expect(key).toBe(`step/a12/_output/${cursorOf(0, 0)}`);
  });
});

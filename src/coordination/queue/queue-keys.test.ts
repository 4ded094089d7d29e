import { describe, expect, it } from "vitest";
import { QueueKeys, readPlaceKey } from "./queue-keys.ts";

describe("readPlaceKey", () => {
  it.each(["invoices", "a/b", "ä %"])("parses a queue key: %s", (name) => {
    const keys = new QueueKeys("semaphore", name, 3);
    expect(readPlaceKey(keys.place("7-1"))).toEqual({ kind: "semaphore", name, limit: 3 });
    expect(readPlaceKey(keys.withdrawal("7-1"))).toBeUndefined();
  });

  it.each([
    "config/rate",
    "_coordination/",
    "_coordination/lock/a/queue/1/",
    "_coordination/lock/a/queue/0/x",
    "_coordination/lock/a/queue/1e3/x",
    "_coordination/lock/%ff/queue/1/x",
    "_coordination/lock/a/queue/1/x/y",
  ])("returns undefined for other keys: %s", (key) => expect(readPlaceKey(key)).toBeUndefined());
});

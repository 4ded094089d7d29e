import { describe, expect, it } from "vitest";
import { describeError, StepFailedError } from "../../api/job-errors.ts";
import { kindOf } from "./failure-kind.ts";

const kind = (error: string | Error) =>
  kindOf(describeError(typeof error === "string" ? new Error(error) : error));
const withFields = (fields: object) => Object.assign(new Error("request failed"), fields);
const causedBy = (cause: unknown) => new TypeError("fetch failed", { cause });

describe("the kind of an error", () => {
  it.each([
    ["order 17 not found", "order 404 not found"],
    ["no such order: 401", "no such order: 77"],
    ["card declined for order: 503", "card declined for order: 9"],
    ["cannot charge $500", "cannot charge 1,299.50 EUR"],
    ["timeout (500 ms)", "timeout (30 ms)"],
    ["expected 3 rows, got 500", "expected 4 rows, got 12"],
    ["no mailbox ann@example.com.", "no mailbox o'brien+ü@mail.example.org."],
    ["no mailbox 'ann@example.com'", "no mailbox 'b2@example.org'"],
    ["connect ECONNREFUSED 10.0.0.1:5432", "connect ECONNREFUSED ::1:443"],
    ["no route to [fe80::abcd]:80", "no route to db.internal:5432"],
    ["POST https://a.example/hooks/ann: 503", "POST http://b.example/401?x=y: 503"],
    ["lost 3f2b8c1e-401a-4d2f-9b1c-0a1b2c3d4e5f", "lost abcdefab-abcd-abcd-abcd-abcdefabcdef"],
    ["request req_adeacade", "request req_0a1b2c3d"],
    ["No such customer: cus_NffrFeUfNV", "No such customer: cus_9s6XKzkNRi"],
    ["upload VxStGXRaZjdHiBmyT is gone", "upload V1StGXR8_Z5jdHi6B-myT is gone"],
    ['user "ann" is locked', 'user "bob" is locked'],
    ["open '/tmp/a/b.txt'", "open 'C:\\files\\c.txt'"],
    ["expired at 2026-03-01T10:00:00.401Z", "expired at Mon, 02 Feb 2026 11:00:00"],
    ["订单17不存在", "订单404不存在"],
    [`id 1 ${"long ".repeat(400)}`, `id 123456 ${"long ".repeat(400)}`],
  ])("ignores the values in %s", (one, other) => {
    expect(kind(one)).toEqual(kind(other));
  });

  it.each([
    "Request failed with status code N",
    "HTTP N",
    "N status code (no body)",
    "the mail API answered N",
    "stripe: N",
    "upload failed (N)",
    "GET /v1/users/7 N",
    '{"statusCode":N}',
    "HTTP_N",
  ])("keeps the status in %s", (message) => {
    expect(kind(message.replace("N", "401")).key).not.toBe(kind(message.replace("N", "503")).key);
  });

  const distinct = [
    new Error("card declined"),
    new Error("fetch failed"),
    new TypeError("fetch failed"),
    new Error('402 {"error": "card_declined"}'),
    new Error('402 {"error": "expired_card"}'),
    new Error("Cannot read properties of undefined (reading 'to')"),
    new Error("Cannot read properties of undefined (reading 'from')"),
    new Error("getUserById is not a function"),
    new Error("getOrderById is not a function"),
    new Error(""),
    withFields({ code: "E1" }),
    withFields({ code: "E2" }),
    withFields({ status: 401 }),
    withFields({ status: 503 }),
    causedBy(withFields({ code: "ENOTFOUND" })),
    causedBy(new Error("certificate has expired")),
    causedBy("no route"),
  ];

  it("depends on the name, message, code and cause", () => {
    expect(new Set(distinct.map((error) => kind(error).key)).size).toBe(distinct.length);
  });

  it("is that of the cause of a StepFailedError", () => {
    const wrapped = distinct.map((error, at) => new StepFailedError('a" b', at + 1, error));
    expect(wrapped.map(kind)).toEqual(distinct.map(kind));
  });
});

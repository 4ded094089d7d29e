import { describe, expect, it } from "vitest";
import { Attempts } from "./attempts.ts";
import { hashPassword, PASSWORD_BYTES_MAX, passwordMatches } from "./password.ts";

describe("password hashing", () => {
  it("matches only the original password and salts each hash", async () => {
    const [first, second] = await Promise.all([hashPassword("paß"), hashPassword("paß")]);
    expect(first).not.toEqual(second);
    expect(await passwordMatches("paß", first)).toBe(true);
    expect(await passwordMatches("pas", first)).toBe(false);
    expect(Buffer.from(first).includes("paß")).toBe(false);
  });

  // These hashes come from crypt(3).
  it.each([
    ["made-up-1", "$2a$04$abcdefghijklmnopqrstuuglSAc/1PVexN6bHXo8Bvg5TJta4nnJq"],
    ["paß€", "$2b$05$./0123456789ABCDEFGHIeheySqY4XpSwmTbDqXQ9fPScFQW3qyXS"],
    [`${"x".repeat(71)}yz`, "$2y$04$zyxwvutsrqponmlkjihgfetqrIIg7OrD6CDX9JorNZuktnWgZRvn2"],
  ])(
    "matches only the original password with a bcrypt hash of etcd: %s",
    async (password, hash) => {
      expect(await passwordMatches(password, Buffer.from(hash))).toBe(true);
      expect(await passwordMatches(`x${password}`, Buffer.from(hash))).toBe(false);
    },
  );

  it("accepts neither the bcrypt hash of an empty password nor one that takes too long", async () => {
    const empty = "$2a$04$abcdefghijklmnopqrstuubyCG3zY1GIXMyxfivm.ClDiInHzxjiq";
    expect(await passwordMatches("", Buffer.from(empty))).toBe(false);
    expect(await passwordMatches("a", Buffer.from(empty.replace("04", "31")))).toBe(false);
  });

  it.each([
    { name: "an empty password", password: "" },
    { name: "a password over the size limit", password: "a".repeat(PASSWORD_BYTES_MAX + 1) },
  ])("rejects $name", async ({ password }) => {
    await expect(hashPassword(password)).rejects.toMatchObject({ code: "INVALID_REQUEST" });
  });

  it.each([
    { name: "an empty hash", stored: new Uint8Array(0) },
    { name: "an unknown hash version", stored: Uint8Array.of(2, 14, 8, 1, ...new Uint8Array(48)) },
    {
      name: "an excessive scrypt cost",
      stored: Uint8Array.of(1, 60, 8, 1, ...new Uint8Array(48)),
    },
  ])("matches no password against $name", async ({ stored }) => {
    expect(await passwordMatches("", stored)).toBe(false);
    expect(await passwordMatches("a", stored)).toBe(false);
  });
});

describe("Attempts", () => {
  it("throttles only the user name that has too many failed logins", async () => {
    let nowMs = 0;
    const attempts = new Attempts(() => nowMs);
    const wrong = () => attempts.attempt("alice", async () => false);
    for (let i = 0; i < 10; i++) expect(await wrong()).toBe(false);
    await expect(wrong()).rejects.toMatchObject({ code: "RATE_LIMITED", retryAfterMs: 1_000 });
    expect(await attempts.attempt("bob", async () => true)).toBe(true);
    nowMs = 1_000;
    expect(await wrong()).toBe(false);
    await expect(wrong()).rejects.toMatchObject({ code: "RATE_LIMITED" });
    expect(attempts.metrics()).toEqual({ authSucceeded: 1, authFailed: 11, authLimited: 2 });
  });

  it("hashes one password at a time and limits the queue", async () => {
    const attempts = new Attempts(() => 0);
    let running = 0;
    let most = 0;
    const release: (() => void)[] = [];
    const work = async (): Promise<void> => {
      most = Math.max(most, ++running);
      await new Promise<void>((resolve) => release.push(resolve));
      running--;
    };
    const all = Array.from({ length: 64 }, () => attempts.inTurn(work));
    await expect(attempts.inTurn(work)).rejects.toMatchObject({ code: "RATE_LIMITED" });
    let done = false;
    void Promise.all(all).then(() => {
      done = true;
    });
    while (!done) {
      release.shift()?.();
      await new Promise((resolve) => setImmediate(resolve));
    }
    expect(most).toBe(1);
    await expect(attempts.inTurn(async () => 1)).resolves.toBe(1);
  });

  it("evicts the user name whose last failure is oldest", async () => {
    const attempts = new Attempts(() => 0);
    const fail = (name: string) => attempts.attempt(name, async () => false);
    for (let i = 0; i < 10; i++) await fail("first");
    for (let i = 0; i < 1_024; i++) await fail(`other-${i}`);
    expect(await fail("first")).toBe(false);
  });
});

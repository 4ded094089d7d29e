import { describe, expect, it } from "vitest";
import { BUSY_WAIT_MS_MAX, busyFileRetries, whenFree, whenFreeSync } from "./busy-files.ts";

/** Returns an operation that fails with `code` the first `failures` times. */
function failing(code: string, failures: number) {
  const operation = () => {
    if (++operation.calls <= failures) throw Object.assign(new Error(code), { code });
    return "done";
  };
  operation.calls = 0;
  return operation;
}

describe("whenFree", () => {
  it.each(["EPERM", "EBUSY", "EACCES"])("retries after %s and counts each retry", async (code) => {
    const [operation, before] = [failing(code, 3), busyFileRetries()];
    expect(await whenFree(async () => operation())).toBe("done");
    expect(busyFileRetries() - before).toBe(3);
  });

  it.each(["ENOENT", "ENOSPC", "EIO"])("reports %s at once", async (code) => {
    const operation = failing(code, 1);
    await expect(whenFree(async () => operation())).rejects.toMatchObject({ code });
  });

  it("gives up with the last error once it has waited for the limit", async () => {
    const operation = failing("EPERM", Number.POSITIVE_INFINITY);
    let waitedMs = 0;
    const wait = async (delayMs: number) => {
      waitedMs += delayMs;
    };
    await expect(whenFree(async () => operation(), wait)).rejects.toMatchObject({ code: "EPERM" });
    expect(waitedMs).toBe(BUSY_WAIT_MS_MAX);
  });
});

describe("whenFreeSync", () => {
  it("retries a busy file", () => expect(whenFreeSync(failing("EBUSY", 2))).toBe("done"));

  it("gives up after a few attempts, because it blocks the thread", () => {
    const operation = failing("EBUSY", Number.POSITIVE_INFINITY);
    expect(() => whenFreeSync(operation)).toThrow("EBUSY");
    expect(operation.calls).toBeLessThan(10);
  });
});

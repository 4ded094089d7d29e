import dns from "node:dns";
import { promisify } from "node:util";
import { expect, it, onTestFinished, vi } from "vitest";
import { lookup } from "./host-lookup.ts";

it("uses the previous address only while a lookup is slow", async () => {
  const system = vi.spyOn(dns.promises, "lookup");
  onTestFinished(() => system.mockRestore());
  const resolve = () => promisify(lookup)("member.invalid", {});
  for (const address of ["127.0.0.1", "127.0.0.2"]) {
    system.mockResolvedValue({ address, family: 4 });
    expect(await resolve()).toBe(address);
  }
  system.mockReturnValue(new Promise(() => undefined));
  expect(await resolve()).toBe("127.0.0.2");
  system.mockRejectedValue(new Error("ENOTFOUND"));
  await expect(resolve()).rejects.toThrow("ENOTFOUND");
});

import { describe, expect, it } from "vitest";
import { PeerAddresses } from "./peer-addresses.ts";

/** Reports failures until the address changes, and returns how many that took. */
function failures(addresses: PeerAddresses): number {
  for (let count = 1; count <= 100; count++) if (addresses.failed()) return count;
  return Number.POSITIVE_INFINITY;
}

describe("PeerAddresses", () => {
  it("rotates through the addresses, newest first, allowing more attempts on each rotation step", () => {
    const addresses = new PeerAddresses("a:1");
    expect(failures(addresses)).toBe(Number.POSITIVE_INFINITY);
    addresses.configured("b:1");
    addresses.announced("c:1", false);
    const tried = Array.from({ length: 4 }, () => [addresses.address, failures(addresses)]);
    expect(tried).toEqual([
      ["c:1", 3],
      ["b:1", 4],
      ["a:1", 5],
      ["c:1", 6],
    ]);
  });

  it("forgets the oldest address when it holds too many", () => {
    const addresses = new PeerAddresses("a:1");
    for (const host of ["b", "c", "d"]) addresses.configured(`${host}:1`);
    const tried = Array.from({ length: 4 }, () => {
      const { address } = addresses;
      failures(addresses);
      return address;
    });
    expect(tried).toEqual(["d:1", "c:1", "b:1", "d:1"]);
  });

  it("retries a re-announced address only after the current one has failed", () => {
    const addresses = new PeerAddresses("a:1");
    addresses.announced("b:1", false);
    failures(addresses);
    // The current address must fail once first.
    expect([addresses.address, addresses.announced("b:1", false)]).toEqual(["a:1", false]);
    addresses.failed();
    expect([addresses.announced("b:1", true), addresses.announced("b:1", false)]).toEqual([
      false,
      true,
    ]);
    expect(addresses.address).toBe("b:1");
  });
});

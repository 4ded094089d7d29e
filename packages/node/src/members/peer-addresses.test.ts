import { describe, expect, it } from "vitest";
import { PeerAddresses } from "./peer-addresses.js";

/** Fails until another address is tried; returns how many attempts that took. */
function failures(place: PeerAddresses): number {
  for (let count = 1; count <= 100; count++) if (place.failed()) return count;
  return Number.POSITIVE_INFINITY;
}

describe("PeerAddresses", () => {
  it("tries in turn what was said, the newest first, and ever more patiently", () => {
    const place = new PeerAddresses("a:1");
    expect(failures(place)).toBe(Number.POSITIVE_INFINITY);
    place.configured("b:1");
    place.announced("c:1", false);
    const tried = Array.from({ length: 4 }, () => [place.address, failures(place)]);
    expect(tried).toEqual([
      ["c:1", 3],
      ["b:1", 4],
      ["a:1", 5],
      ["c:1", 6],
    ]);
  });

  it("forgets the oldest of many addresses", () => {
    const place = new PeerAddresses("a:1");
    for (const host of ["b", "c", "d"]) place.configured(`${host}:1`);
    const tried = Array.from({ length: 4 }, () => {
      const { address } = place;
      failures(place);
      return address;
    });
    expect(tried).toEqual(["d:1", "c:1", "b:1", "d:1"]);
  });

  it("takes an address that was announced before for news where the peer stays away", () => {
    const place = new PeerAddresses("a:1");
    place.announced("b:1", false);
    failures(place);
    // An attempt at the other one comes first.
    expect([place.address, place.announced("b:1", false)]).toEqual(["a:1", false]);
    place.failed();
    expect([place.announced("b:1", true), place.announced("b:1", false)]).toEqual([false, true]);
    expect(place.address).toBe("b:1");
  });
});

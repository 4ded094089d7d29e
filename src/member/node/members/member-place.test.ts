import { describe, expect, it } from "vitest";
import { received } from "../../server/peers/testing/received-headers.ts";
import { placeHeaders, readPlace } from "./member-place.ts";

describe("readPlace", () => {
  it.each([
    { name: "an address", place: { address: "node-2.example:9081", zone: "" } },
    { name: "a zone", place: { address: "[::1]:9081", zone: "eu-west-1a" } },
    {
      name: "a zone with non-ASCII characters",
      place: { address: "a:1", zone: "Zürich" },
    },
  ])("round-trips $name", ({ place }) => {
    expect(readPlace(received(placeHeaders(place)))).toEqual(place);
  });

  it.each([
    { name: "nothing", headers: {}, place: {} },
    { name: "a zone without an address", headers: { "x-d-engine-zone": "a" }, place: {} },
    { name: "an address without a port", headers: { "x-d-engine-address": "node-2" }, place: {} },
    {
      name: "an overlong host name",
      headers: { "x-d-engine-address": `${"a".repeat(600)}:1` },
      place: {},
    },
    {
      name: "a malformed zone",
      headers: { "x-d-engine-address": "a:1", "x-d-engine-zone": "%zz" },
      place: { address: "a:1", zone: "" },
    },
  ])("ignores $name", ({ headers, place }) => {
    expect(readPlace(received(headers))).toEqual(place);
  });
});

import { describe, expect, it } from "vitest";
import { logIndex, nodeId, term } from "../base/ids.ts";
import { type Entry, entryBytes, NOOP } from "./entry.ts";

const entryWith = (payload: Entry["payload"]): Entry => ({
  index: logIndex(1),
  term: term(1),
  payload,
});

describe("entryBytes", () => {
  it("counts a command's length plus a framing allowance", () => {
    const empty = entryBytes(entryWith({ kind: "command", command: new Uint8Array(0) }));
    const full = entryBytes(entryWith({ kind: "command", command: new Uint8Array(500) }));
    expect(empty).toBeGreaterThan(0);
    expect(full - empty).toBe(500);
  });

  it("counts a noop as an empty command, and a configuration change as larger than a noop", () => {
    const change = { kind: "removeNode", nodeId: nodeId(1) } as const;
    const noop = entryBytes(entryWith(NOOP));
    expect(noop).toBe(entryBytes(entryWith({ kind: "command", command: new Uint8Array(0) })));
    expect(entryBytes(entryWith({ kind: "config", change }))).toBeGreaterThan(noop);
  });
});

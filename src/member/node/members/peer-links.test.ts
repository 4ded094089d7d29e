import { beforeEach, describe, expect, it } from "vitest";
import { nodeId } from "../../../base/ids.ts";
import { type PeerLinkLike, PeerLinks } from "./peer-links.ts";

const two = nodeId(2);
const three = nodeId(3);
let opened: string[];
let closed: string[];
let timers: (() => void)[];
/** Links on which the peer has responded. */
let reached: Set<string>;
let links: PeerLinks<PeerLinkLike>;
beforeEach(() => {
  opened = [];
  closed = [];
  timers = [];
  reached = new Set();
  links = new PeerLinks({
    open: (peer, address) => {
      opened.push(`${peer}@${address}`);
      return fakeLink(`${peer}@${address}`);
    },
    lingerMs: 2000,
    setTimer: (_delayMs, run) => {
      timers.push(run);
      return { cancel: () => void timers.splice(timers.indexOf(run), 1) };
    },
  });
  links.setMembers(
    new Map([
      [two, "a:1"],
      [three, "a:2"],
    ]),
  );
});

describe("PeerLinks", () => {
  it("opens one link per member and none to an unknown peer", () => {
    expect(links.to(two)).toBe(links.to(two));
    expect(links.to(nodeId(9))).toBeUndefined();
    expect(opened).toEqual(["2@a:1"]);
  });

  it("replaces the link when a member's address changes", () => {
    links.to(two);
    links.setMembers(new Map([[two, "b:1"]]));
    expect(closed).toEqual(["2@a:1"]);
    links.to(two);
    expect(opened).toEqual(["2@a:1", "2@b:1"]);
  });

  it("uses the address that a peer announced until the configured address changes", () => {
    links.to(two);
    links.relocate(two, "b:1");
    expect(closed).toEqual(["2@a:1"]);
    links.to(two);
    setAddresses("a:1");
    links.relocate(two, "B:1");
    expect(closed).toEqual(["2@a:1"]);
    setAddresses("b:1");
    expect(closed).toEqual(["2@a:1"]);
    setAddresses("c:1");
    links.to(two);
    expect(opened).toEqual(["2@a:1", "2@b:1", "2@c:1"]);
  });

  it("keeps a working link when the member announces the same wrong address again", () => {
    links.relocate(two, "wrong:1");
    links.to(two);
    for (let attempt = 0; attempt < 3; attempt++) links.failed(two);
    links.to(two);
    reached.add("2@a:1");
    links.relocate(two, "wrong:1");
    expect(opened).toEqual(["2@wrong:1", "2@a:1"]);
    expect(closed).toEqual(["2@wrong:1"]);
  });

  it("ignores an address announced for a non-member", () => {
    links.relocate(nodeId(9), "b:9");
    expect(links.to(nodeId(9))).toBeUndefined();
  });

  it("keeps the link to a removed peer while the link is in use", () => {
    links.to(two);
    links.setMembers(new Map([[three, "a:2"]]));
    expect(links.members).toEqual([three]);
    links.to(two);
    fireAll();
    expect(closed).toEqual([]);
    fireAll();
    expect(closed).toEqual(["2@a:1"]);
  });

  it("reopens the link to a removed peer, since the peer may be an outgoing voter", () => {
    links.to(two);
    links.setMembers(new Map([[three, "a:2"]]));
    fireAll();
    links.to(two);
    expect(opened).toEqual(["2@a:1", "2@a:1"]);
    fireAll();
    fireAll();
    expect(closed).toEqual(["2@a:1", "2@a:1"]);
  });

  it("keeps the link to a removed peer that is re-added at the same address", () => {
    const link = links.to(two);
    links.setMembers(new Map([[three, "a:2"]]));
    links.setMembers(new Map([[two, "a:1"]]));
    fireAll();
    fireAll();
    expect(links.to(two)).toBe(link);
    expect(closed).toEqual([]);
  });

  it("forgets the oldest removed peer when it tracks too many", () => {
    links.to(two);
    for (let id = 100; id < 165; id++) links.setMembers(new Map([[nodeId(id), `c:${id}`]]));
    expect(links.to(two)).toBeUndefined();
    expect(closed).toEqual(["2@a:1"]);
  });

  it("leaves no timer running after close", () => {
    links.to(two);
    links.setMembers(new Map());
    links.close();
    expect(timers).toEqual([]);
  });
});

function setAddresses(address: string): void {
  links.setMembers(
    new Map([
      [two, address],
      [three, "a:2"],
    ]),
  );
}

function fireAll(): void {
  for (const run of timers.splice(0)) run();
}

function fakeLink(name: string): PeerLinkLike {
  return {
    close: () => closed.push(name),
    get isGreeted() {
      return reached.has(name);
    },
  };
}

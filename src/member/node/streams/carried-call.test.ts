import { beforeEach, describe, expect, it } from "vitest";
import type { ServeStream } from "./served-call.ts";
import { RecordedCall } from "./testing/recorded-call.ts";

let call: RecordedCall;
let delivered: string[];
beforeEach(() => {
  call = new RecordedCall();
  delivered = [];
});

const serve: ServeStream = () => ({
  received: (message) => void delivered.push(Buffer.from(message).toString()),
  inputEnded: () => void delivered.push("input ended"),
  closed: () => void delivered.push("closed"),
});

describe("CarriedCall", () => {
  it("sends nothing after the call has ended", () => {
    call.begin(serve);
    call.send(Buffer.from("one"));
    call.end();
    call.send(Buffer.from("two"));
    call.end(new Error("late"));
    expect(call.told).toEqual(["one", "ended"]);
  });

  it("delivers no more events after the caller disconnects", () => {
    call.begin(serve);
    call.received(Buffer.from("one"));
    call.over();
    call.received(Buffer.from("two"));
    call.inputEnded();
    call.over();
    expect(delivered).toEqual(["one", "closed"]);
    expect(call.told).toEqual([]);
  });

  it("closes a handler that ends the call during setup", () => {
    call.begin((taken) => {
      taken.end(new Error("not here"));
      return serve(taken);
    });
    call.received(Buffer.from("one"));
    expect(delivered).toEqual(["closed"]);
    expect(call.told).toEqual(["ended: not here"]);
  });

  it("ends the call with the error that the handler throws", () => {
    call.begin(() => ({
      received: () => {
        throw new Error("unreadable");
      },
      inputEnded: () => undefined,
      closed: () => void delivered.push("closed"),
    }));
    call.received(Buffer.from("one"));
    expect(delivered).toEqual(["closed"]);
    expect(call.told).toEqual(["ended: unreadable"]);
  });
});

import { beforeEach, describe, expect, it } from "vitest";
import { afterRequest, sendBounded } from "./one-request.ts";
import { RecordedCall } from "./testing/recorded-call.ts";

const request = Buffer.from("request");
let call: RecordedCall;
beforeEach(() => {
  call = new RecordedCall();
});

describe("afterRequest", () => {
  it("runs the cleanup when the call ends, even if the handler ends it immediately", () => {
    let open = 0;
    const subscribe = (): (() => void) => {
      open += 1;
      return () => {
        open -= 1;
      };
    };
    const watched = new RecordedCall();
    watched.begin(afterRequest(subscribe));
    watched.received(request);
    expect(open).toBe(1);
    watched.over();
    expect(open).toBe(0);
    call.begin(
      afterRequest((_, ending) => {
        ending.end();
        return subscribe();
      }),
    );
    call.received(request);
    expect(call.told).toEqual(["ended"]);
    expect(open).toBe(0);
  });

  it("requires exactly one request message", () => {
    call.begin(afterRequest(() => () => undefined));
    call.received(request);
    call.received(request);
    const silent = new RecordedCall();
    silent.begin(afterRequest(() => () => undefined));
    silent.inputEnded();
    expect([call.told, silent.told]).toEqual([
      ["ended: expected only one request"],
      ["ended: no request was sent"],
    ]);
  });
});

describe("sendBounded", () => {
  it("throws once a reader has 64 unread messages, but never for a reader that keeps up", () => {
    const send = sendBounded(call);
    for (let at = 0; at < 1_000; at += 1) {
      send(request);
      call.taken.pop()?.();
    }
    for (let at = 0; at < 64; at += 1) send(request);
    expect(() => send(request)).toThrow("client has 64 unread messages");
  });
});

import { expect, it } from "vitest";
import { ManualClock } from "../../store/storage/testing/manual-clock.ts";
import { HostSource } from "./host-source.ts";
import { NAMING_MS_MAX, NewHost } from "./new-host.ts";

it("holds results until the host is known, but only once for each takeover", async () => {
  const [host, clock] = [new HostSource(), new ManualClock()];
  const newHost = new NewHost(host, clock);
  const seen = newHost.responded()!.then(() => host.current?.pid);
  await clock.advance(NAMING_MS_MAX - 1);
  host.become({ pid: 7, machine: "", sinceMs: 0, isSelf: false });
  expect([await seen, newHost.responded()]).toEqual([7, undefined]);

  host.become(undefined);
  const unknown = newHost.responded()!.then(() => host.current);
  await clock.advance(NAMING_MS_MAX);
  expect([await unknown, newHost.responded()]).toEqual([undefined, undefined]);
});

import { expect, it, vi } from "vitest";
import { nodeClock } from "../../store/storage/node/node-clock.ts";
import type { HostElection } from "./host-election.ts";
import { claimPrecedence } from "./host-precedence.ts";
import type { HostStatus } from "./host-status.ts";

/** Starts a guest whose hosts all agree to hand over. */
function guest(clock = nodeClock) {
  const logger = { warn: vi.fn() };
  const status = { current: {}, control: vi.fn(async () => true), subscribe: vi.fn() };
  const election = { config: { logger }, logger, host: {}, listens: true };
  const started = claimPrecedence(
    election as unknown as HostElection,
    status as unknown as HostStatus,
    clock,
  );
  const nextHost = (address?: string): void => {
    status.current = { address };
    status.subscribe.mock.lastCall![0]();
  };
  return { started, status, nextHost, requests: status.control, warn: logger.warn };
}

it("asks for three handovers, and for more only after a host has listened", async () => {
  const { started, nextHost, requests, warn } = guest();
  for (let count = 0; count < 5; count++) nextHost();
  await started;
  expect(requests).toHaveBeenCalledTimes(3);
  expect(warn).toHaveBeenCalledOnce();
  nextHost("a:1");
  nextHost();
  expect(requests).toHaveBeenCalledTimes(4);
});

it("starts with a warning if the handover does not end in time", async () => {
  const { started, warn } = guest({
    ...nodeClock,
    setTimer: (_, run) => nodeClock.setTimer(0, run),
  });
  await started;
  expect(warn).toHaveBeenCalledOnce();
});

it("asks the same host again if it has not responded", async () => {
  const { started, nextHost, requests, warn } = guest();
  requests.mockRejectedValueOnce(new Error("timed out"));
  nextHost();
  await expect.poll(() => requests.mock.calls).toHaveLength(3);
  nextHost("a:1");
  await started;
  expect(warn).not.toHaveBeenCalled();
});

it("cancels its request when the engine closes", () => {
  const { status, nextHost, requests } = guest();
  Object.assign(status, { ended: true });
  nextHost();
  expect(requests.mock.lastCall![1].aborted).toBe(true);
});

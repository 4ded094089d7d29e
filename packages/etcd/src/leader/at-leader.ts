import { CODE_TRAILER, sessionNumberOf } from "@d-engine/client";
import { isEngineError } from "@d-engine/core";
import {
  type Answer,
  mayBeForwarded,
  PASSED_HEADER,
  type ServedRequest,
  type ServeUnary,
  StatusError,
  type UnaryRequest,
} from "@d-engine/node";
import { refusal } from "../errors.js";
import type { EtcdNode } from "../etcd-node.js";
import { promised } from "../promised.js";
import { leaderChange } from "./leader-change.js";
import { type Effect, withOwnHeader } from "./own-header.js";

/** Tells the member that passed a call on that nothing was done. */
const untouched = String(sessionNumberOf("NOT_LEADER"));

type ServeAsync = (...call: Parameters<ServeUnary>) => Promise<Answer>;

/**
 * Serves a call at the member that leads: clients of etcd spread their calls over all members, and repeat
 * no write. While nobody leads the call waits, within its time. It is tried again only if it surely had no
 * effect, and passed on once, so that it cannot go in circles.
 */
export function atLeader(
  etcd: EtcdNode,
  serve: ServeUnary,
  effect: Effect = "revision",
): ServeAsync {
  const { clock } = etcd.setup.streams.watch;
  const { driver } = etcd.node;
  const findLeader = async (request: Uint8Array, call: UnaryRequest, endMs: number) => {
    for (;;) {
      const leftMs = endMs - clock.nowMs();
      if (leftMs < 1) throw refusal("noLeader");
      const rest = new BoundedCall(call, leftMs);
      try {
        if (driver.leads) return await serve(request, rest);
        const address = leaderAddress(etcd);
        if (address !== undefined) {
          const { body } = await etcd.setup.members.ask(address, request, rest);
          return { body: await withOwnHeader(etcd, body, effect, endMs) };
        }
        if (!driver.serving) throw refusal("stopped");
      } catch (error) {
        if (!isUntouched(error)) throw error;
      }
      await leaderChange(etcd, leftMs);
    }
  };
  return (request, call) => {
    if (isPassed(call)) return serveOnly(serve, request, call);
    const endMs = clock.nowMs() + (call.timeoutMs ?? driver.options.requestTimeoutMs);
    if (!driver.leads) return findLeader(request, call, endMs);
    return promised(serve, request, call).catch(async (error: unknown) => {
      if (!isUntouched(error)) throw error;
      await leaderChange(etcd, Math.max(0, endMs - clock.nowMs()));
      return await findLeader(request, call, endMs);
    });
  };
}

/** For a member that could not serve it itself, and is told whether anything was done. */
async function serveOnly(
  serve: ServeUnary,
  request: Uint8Array,
  call: UnaryRequest,
): Promise<Answer> {
  try {
    return await serve(request, call);
  } catch (error) {
    // One that is closing has done nothing either.
    if (!mayBeForwarded(error) && !isEngineError(error, "CLOSED")) throw error;
    const { status, message } = refusal("leaderChanged");
    throw new StatusError(status, message, { [CODE_TRAILER]: untouched });
  }
}

export function isPassed({ headers }: ServedRequest): boolean {
  return headers.get(PASSED_HEADER)[0] !== undefined;
}

export function isUntouched(error: unknown): boolean {
  if (error instanceof StatusError) return error.headers[CODE_TRAILER] === untouched;
  return mayBeForwarded(error);
}

export function leaderAddress({ node }: EtcdNode): string | undefined {
  const leader = node.driver.leader.current?.leaderId;
  if (leader === undefined || leader === node.identity.nodeId) return undefined;
  return node.driver.configuration.members.find(({ id }) => id === leader)?.address;
}

/** The same call with less time. Its signal is made only if it is asked for. */
class BoundedCall implements UnaryRequest {
  readonly path: string;
  readonly caller: UnaryRequest["caller"];
  readonly authority: string;
  readonly headers: UnaryRequest["headers"];
  readonly greet: UnaryRequest["greet"];
  readonly timeoutMs: number;
  readonly #call: UnaryRequest;

  constructor(call: UnaryRequest, timeoutMs: number) {
    this.#call = call;
    this.path = call.path;
    this.caller = call.caller;
    this.authority = call.authority;
    this.headers = call.headers;
    this.greet = call.greet;
    this.timeoutMs = timeoutMs;
  }

  get signal(): AbortSignal {
    return this.#call.signal;
  }
}

import { isEngineError } from "../../base/errors.ts";
import { CODE_TRAILER, sessionNumberOf } from "../../client/protocol/wire-errors.ts";
import { mayBeForwarded } from "../../member/node/clients/leader-link.ts";
import { PASSED_HEADER } from "../../member/node/streams/call-passing.ts";
import {
  type Answer,
  type ServedRequest,
  type ServeUnary,
  StatusError,
  type UnaryRequest,
} from "../../member/node/streams/served-call.ts";
import { refusal } from "../errors.ts";
import type { EtcdNode } from "../etcd-node.ts";
import { promised } from "../promised.ts";
import { leaderChange } from "./leader-change.ts";
import { type Effect, withOwnHeader } from "./own-header.ts";

/** Trailer value that tells the forwarding member that the call had no effect. */
const untouched = String(sessionNumberOf("NOT_LEADER"));

type ServeAsync = (...call: Parameters<ServeUnary>) => Promise<Answer>;

/**
 * Serves a call on the leader, forwarding it if necessary, because etcd clients spread calls over
 * all members and never retry writes. If there is no leader, the call waits until its deadline. It
 * is retried only if it is known to have had no effect, and forwarded at most once so that it
 * cannot loop.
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
      if (leftMs < 1) {
        etcd.failedProposals += 1;
        throw refusal("noLeader");
      }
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
        if (isLostInTransit(error)) etcd.failedProposals += 1;
        if (!hadNoEffect(error)) throw error;
      }
      await leaderChange(etcd, leftMs);
    }
  };
  return (request, call) => {
    if (isForwarded(call)) return serveForwarded(serve, request, call);
    const endMs = clock.nowMs() + (call.timeoutMs ?? driver.options.requestTimeoutMs);
    if (!driver.leads) return findLeader(request, call, endMs);
    return promised(serve, request, call).catch(async (error: unknown) => {
      if (!hadNoEffect(error)) throw error;
      await leaderChange(etcd, Math.max(0, endMs - clock.nowMs()));
      return await findLeader(request, call, endMs);
    });
  };
}

/** Serves a forwarded call locally. Marks errors that had no effect, so the sender can retry. */
async function serveForwarded(
  serve: ServeUnary,
  request: Uint8Array,
  call: UnaryRequest,
): Promise<Answer> {
  try {
    return await serve(request, call);
  } catch (error) {
    // A node that is closing has not applied the call either.
    if (!mayBeForwarded(error) && !isEngineError(error, "CLOSED")) throw error;
    const { status, message } = refusal("leaderChanged");
    throw new StatusError(status, message, { [CODE_TRAILER]: untouched });
  }
}

export function isForwarded({ headers }: Pick<ServedRequest, "headers">): boolean {
  return headers.get(PASSED_HEADER)[0] !== undefined;
}

function isLostInTransit(error: unknown): boolean {
  if (!(error instanceof StatusError) || hadNoEffect(error)) return false;
  return error.status === "UNAVAILABLE" || error.status === "DEADLINE_EXCEEDED";
}

function hadNoEffect(error: unknown): boolean {
  if (error instanceof StatusError) return error.headers[CODE_TRAILER] === untouched;
  return mayBeForwarded(error);
}

export function leaderAddress({ node }: EtcdNode): string | undefined {
  const leader = node.driver.leader.current?.leaderId;
  if (leader === undefined || leader === node.identity.nodeId) return undefined;
  return node.driver.configuration.members.find(({ id }) => id === leader)?.address;
}

/** Wraps a call with a shorter timeout. The signal is still created lazily. */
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

import type { KvNode } from "../../member/node/kv-node/kv-node.ts";
import type {
  ServedCall,
  ServedRequest,
  ServeStream,
} from "../../member/node/streams/served-call.ts";
import { refusal } from "../errors.ts";
import { isForwarded } from "./at-leader.ts";

/** Election timeouts without a leader after which open streams end, as in etcd. */
const timeoutsMax = 3;

/**
 * Implements etcd's "require leader", the metadata `hasleader`. A client sets it to move to another
 * member instead of waiting at one that is cut off.
 */
export class RequiredLeader {
  readonly #driver: KvNode["driver"];
  readonly #streams = new Set<ServedCall>();

  constructor({ driver }: KvNode) {
    this.#driver = driver;
    driver.ticks.subscribe(() => {
      if (this.#streams.size === 0 || !this.#isLongWithoutLeader) return;
      for (const call of [...this.#streams]) call.end(refusal("noLeader"));
    });
  }

  /** Refuses a call that requires a leader if this node knows none. */
  check(call: ServedRequest): void {
    const driver = this.#driver;
    if (driver.leads || !requiresLeader(call)) return;
    const leaderId = driver.leader.current?.leaderId ?? driver.status().leaderId;
    // A learner never forgets its leader, so its silence counts too.
    if (leaderId === undefined || this.#isLongWithoutLeader) throw refusal("noLeader");
  }

  /** Applies `check` when a stream opens, and ends the stream if the leader is lost later. */
  guard(serve: ServeStream): ServeStream {
    return (call) => {
      if (!requiresLeader(call)) return serve(call);
      this.check(call);
      const stream = serve(call);
      this.#streams.add(call);
      return {
        received: (message) => stream.received(message),
        inputEnded: () => stream.inputEnded(),
        closed: () => {
          this.#streams.delete(call);
          stream.closed();
        },
        ...(stream.drain === undefined ? {} : { drain: () => stream.drain?.() }),
      };
    };
  }

  get #isLongWithoutLeader(): boolean {
    const { silence, electionTimeoutMs } = this.#driver;
    return silence.leaderMs >= timeoutsMax * electionTimeoutMs;
  }
}

/** The member that forwards a call has checked it already. */
function requiresLeader(call: ServedRequest): boolean {
  return call.headers.get("hasleader")[0] === "true" && !isForwarded(call);
}

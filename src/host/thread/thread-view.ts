import type { ChangeSource } from "../../client/api/changes.ts";
import type { LeaderInfo, MembershipSnapshot } from "../../client/api/client-types.ts";
import type { NodeState } from "../../member/node/driver/lifecycle.ts";
import type { ControlPort } from "../../member/server/control/control-calls.ts";
import type { ThreadLink } from "../../member/server/thread/thread-link.ts";
import type { NodeIdentity } from "../../raft/ports/storage-engine.ts";
import { atExit } from "../../store/storage/node/at-exit.ts";
import { removeHolderSync } from "../../store/storage/node/held-lock.ts";
import type { DistantNode } from "../engine-proxy.ts";
import type { Readiness } from "../node-view.ts";
import type { StartedWorker } from "./worker-messages.ts";

/** The view of a node in a worker thread. `ended` resolves when that thread has exited. */
export class ThreadView implements DistantNode {
  readonly link: ThreadLink;
  readonly identity: NodeIdentity;
  readonly address: string | undefined;
  readonly adminAddress: string | undefined;
  readonly leader: ChangeSource<LeaderInfo | undefined>;
  readonly membership: ChangeSource<MembershipSnapshot>;
  readonly closed: Promise<Error | undefined>;
  state: NodeState = "running";
  failure: Error | undefined;

  constructor(ended: Promise<Error | undefined>, started: StartedWorker, link: ThreadLink) {
    const { lockSocket } = started;
    this.link = link;
    this.identity = started.identity;
    this.address = started.address;
    this.adminAddress = started.adminAddress;
    this.leader = link.statusSource(({ leader }) => leader);
    this.membership = link.statusSource(({ membership }) => membership);
    const cancelExit =
      lockSocket === undefined ? undefined : atExit(() => removeHolderSync(lockSocket));
    this.closed = ended.then((failure) => {
      cancelExit?.();
      this.failure = failure;
      this.state = failure === undefined ? "closed" : "failed";
      link.end(failure);
      return failure;
    });
  }

  readonly control: ControlPort = (request, signal) =>
    this.link.call({ kind: "control", ...request }, { signal });

  readiness(): ChangeSource<Readiness> {
    return this.link.statusSource((status) => status);
  }

  close(): void {
    if (this.state !== "running") return;
    this.state = "closing";
    this.link.close();
  }
}

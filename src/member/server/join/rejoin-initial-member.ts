import type { Term } from "../../../base/ids.ts";
import type { NodeIdentity, OpenedStorage } from "../../../raft/ports/storage-engine.ts";
import type { FileSystem } from "../../../store/storage/file-system.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import { claimMemberSlot, type MemberSlotSetup } from "../../node/joining/claim-member-slot.ts";
import type { Joined } from "../../node/joining/join-cluster.ts";
import { greeter } from "../../node/members/greeter.ts";
import {
  forgetPendingJoin,
  knownPendingInstance,
  pendingInstanceId,
} from "../bootstrap/pending-join.ts";
import { ProcessRef } from "../process-ref.ts";
import type { Dial } from "../wire/dial.ts";

export interface RejoinSetup
  extends Pick<
    MemberSlotSetup,
    "address" | "addresses" | "mayReplace" | "secret" | "logger" | "signal"
  > {
  readonly directory: string;
  readonly fileSystem: FileSystem | undefined;
  readonly dial: Dial;
}

/**
 * Lets an initial member with an empty log rejoin a cluster that already has data. Resolves to
 * `undefined` if this node is not an initial member with an empty log, or does not need to rejoin.
 */
export async function rejoinInitialMember(
  storage: OpenedStorage,
  { directory, fileSystem, dial, ...setup }: RejoinSetup,
): Promise<Joined | undefined> {
  if (!isEmptyInitialMember(storage)) return undefined;
  const connect = (address: string) => dial(address, { kind: "join" });
  const place = claimMemberSlot({
    ...setup,
    identity: storage.identity,
    start: storage.starts?.own,
    term: storage.log.recovered.hardState?.term ?? (0 as Term),
    pending: {
      known: () => knownPendingInstance(directory, fileSystem),
      draw: () => pendingInstanceId(directory, fileSystem),
      forget: () => forgetPendingJoin(directory, fileSystem),
    },
    greet: greeter(connect),
    connect,
    clock: nodeClock,
  });
  // Nothing else keeps the process alive between attempts.
  return await new ProcessRef().during(place);
}

function isEmptyInitialMember({ identity, log }: OpenedStorage): boolean {
  const { joinedAt, bootstrap }: NodeIdentity = identity;
  return joinedAt === 0 && bootstrap.members.length > 1 && log.recovered.last.index === 0;
}

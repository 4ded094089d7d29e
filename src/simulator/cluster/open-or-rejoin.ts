import type { Term } from "../../base/ids.ts";
import type { Clock } from "../../base/ports/clock.ts";
import type { Logger } from "../../base/ports/logger.ts";
import { claimMemberSlot } from "../../member/node/joining/claim-member-slot.ts";
import { greeter } from "../../member/node/members/greeter.ts";
import type { GivenAddress } from "../../member/node/members/member-search.ts";
import type { NodeIdentity, OpenedStorage } from "../../raft/ports/storage-engine.ts";
import type { ProcessClock } from "../world/process-clock.ts";
import type { connecting } from "./member-program.ts";
import type { Directory } from "./node-setup.ts";
import type { NodeStart } from "./start-simulated.ts";

export interface RejoinSetup {
  readonly connect: ReturnType<typeof connecting>;
  /** The peer addresses configured for this startup. */
  readonly addresses: readonly GivenAddress[] | undefined;
  readonly clock: ProcessClock & Clock;
  readonly logger: Logger;
  readonly replaceAfterMs: number;
}

export interface OpenedDirectory extends Directory {
  readonly opened: OpenedStorage;
}

/**
 * Opens a node's directory as a server does. An empty initial member of an existing cluster first
 * rejoins, and then uses the directory that was admitted.
 */
export async function openOrRejoin(
  { node, process, directory, createIdentity, paged }: NodeStart,
  onNotice: (notice: string) => void,
  setup: RejoinSetup | undefined,
  clock: ProcessClock,
): Promise<OpenedDirectory> {
  const options = { createIdentity, onNotice, usesPages: paged?.usesPages };
  const opened = await directory.disk.open(process, clock, options);
  if (setup === undefined || !isEmptyFounder(opened)) return { ...directory, opened };
  const { identity } = opened;
  const { connect, addresses } = setup;
  const joined = await claimMemberSlot({
    identity,
    start: opened.starts?.own,
    term: opened.log.recovered.hardState?.term ?? (0 as Term),
    address: node.address,
    addresses,
    mayReplace: setup.replaceAfterMs > 0,
    pending: node.pending,
    greet: greeter(connect),
    ...{ connect, clock, logger: setup.logger },
  });
  if (joined === undefined) return { ...directory, opened };
  await opened.close();
  const { joinedAt, instanceId } = joined.identity;
  const next = node.adopt(joinedAt);
  const createNext = (): NodeIdentity => ({ ...identity, joinedAt, instanceId });
  const reopened = await next.disk.open(process, clock, { ...options, createIdentity: createNext });
  return { ...next, opened: reopened };
}

function isEmptyFounder({ identity, log }: OpenedStorage): boolean {
  const { joinedAt, bootstrap } = identity;
  return joinedAt === 0 && bootstrap.members.length > 1 && log.recovered.last.index === 0;
}

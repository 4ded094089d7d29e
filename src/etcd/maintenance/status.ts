import type { ServeUnary } from "../../member/node/streams/served-call.ts";
import { StatusResponseSchema } from "../../wire/proto/etcd.ts";
import { create, toBinary } from "../../wire/proto/index.ts";
import { isListedAsLearner } from "../cluster/learners.ts";
import type { EtcdNode } from "../etcd-node.ts";
import { ETCD_VERSION, STORAGE_VERSION } from "../version.ts";
import { alarmsOf } from "./alarms.ts";
import { spaceOf } from "./space.ts";

/** Reports this node's status. */
export function serveStatus(etcd: EtcdNode): ServeUnary {
  return async (_request, { caller, headers }) => {
    etcd.node.auth.checkUser(caller);
    await etcd.begun({ caller, headers });
    const { store, driver, identity } = etcd.node;
    const { term, leaderId, commitIndex, configuration } = driver.status();
    const { sizeBytes, quotaBytes } = spaceOf(etcd.node);
    const size = BigInt(sizeBytes);
    const own = configuration.members.find(({ id }) => id === identity.nodeId);
    const message = create(StatusResponseSchema, {
      header: etcd.headerMessage(),
      version: ETCD_VERSION,
      storageVersion: STORAGE_VERSION,
      dbSize: size,
      dbSizeInUse: size,
      dbSizeQuota: BigInt(quotaBytes),
      leader: BigInt(leaderId ?? 0),
      raftTerm: BigInt(term),
      raftIndex: BigInt(commitIndex),
      raftAppliedIndex: BigInt(store.lastApplied),
      errors: [
        ...(leaderId === undefined ? ["etcdserver: no leader"] : []),
        ...alarmsOf(etcd.node).map(({ member, type }) => {
          // This is protobuf's text format, which omits a field that is 0.
          return `${member === 0n ? "" : `memberID:${member} `}alarm:${type} `;
        }),
      ],
      isLearner: own === undefined || isListedAsLearner(etcd, own),
    });
    return { body: toBinary(StatusResponseSchema, message) };
  };
}

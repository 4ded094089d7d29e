import { EngineError } from "../../../base/errors.ts";
import {
  compactRevisionOf,
  listRequestOf,
  spaceRequestOf,
} from "../../../client/api/admin/space-requests.ts";
import {
  encodeCompacted,
  encodeListing,
  encodeSpace,
} from "../../../client/remote/admin/space-messages.ts";
import { admin as proto } from "../../../wire/proto/index.ts";
import type { LocalNode, NodeSpace } from "../../node/kv-node/local-node.ts";
import { decodeRequest } from "../../node/streams/decode-request.ts";
import type { ServeUnary } from "../../node/streams/served-call.ts";

/** @throws EngineError `UNIMPLEMENTED` for a node that was not started by a server */
export function spaceOf({ space }: LocalNode): NodeSpace {
  if (space !== undefined) return space;
  throw new EngineError("UNIMPLEMENTED", "this node cannot measure or list its store");
}

/** Serves the RPCs behind `space`, `compact`, `listKeys` and `describeKey`. */
export function spaceMethods(node: LocalNode): Readonly<Record<string, ServeUnary>> {
  return {
    Space: async (bytes, { caller, signal, timeoutMs }) => {
      const { prefix, limit, totalsOnly } = decodeRequest(proto.SpaceRequestSchema, bytes);
      const request = spaceRequestOf({ prefix, limit: limit || undefined, totalsOnly });
      return {
        body: encodeSpace(await spaceOf(node).report(request, { caller, signal, timeoutMs })),
      };
    },
    CompactHistory: async (bytes, { caller, signal, timeoutMs }) => {
      const given = Number(decodeRequest(proto.CompactHistoryRequestSchema, bytes).revision);
      const revision = compactRevisionOf({ revision: given || undefined });
      await spaceOf(node).compactHistory(revision, node, { caller, signal, timeoutMs });
      return { body: new Uint8Array(0) };
    },
    ReleaseSpace: async (bytes, { caller, signal, timeoutMs }) => {
      decodeRequest(proto.ReleaseSpaceRequestSchema, bytes);
      return { body: encodeCompacted(await spaceOf(node).release({ caller, signal, timeoutMs })) };
    },
    ListKeys: async (bytes, { caller, signal, timeoutMs }) => {
      const { prefix, after, limit, recursive, hideInternal, exact, eventual } = decodeRequest(
        proto.ListKeysRequestSchema,
        bytes,
      );
      const consistency =
        eventual === undefined ? undefined : eventual ? "eventual" : "linearizable";
      const options = { prefix, after, limit: limit || undefined, recursive, consistency } as const;
      const request = {
        ...listRequestOf({ ...options, hideInternal: hideInternal && !exact }),
        exact,
      };
      return {
        body: encodeListing(await spaceOf(node).list(request, { caller, signal, timeoutMs })),
      };
    },
  };
}

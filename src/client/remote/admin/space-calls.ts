import { admin } from "../../../wire/proto/index.ts";
import { pathOf } from "../../../wire/rpc/method-path.ts";
import {
  COMPACT_TIMEOUT_MS,
  type ListRequest,
  SPACE_TIMEOUT_MS,
  type SpaceRequest,
} from "../../api/admin/space-requests.ts";
import type { Compacted, KeyListing, SpaceReport } from "../../api/admin/space-types.ts";
import type { CallOptions } from "../../api/client-types.ts";
import type { AdminCaller } from "./admin-caller.ts";
import { decode } from "./admin-messages.ts";
import {
  compactedOf,
  encodeCompactHistory,
  encodeListRequest,
  encodeSpaceRequest,
  listingOf,
  spaceOf,
} from "./space-messages.ts";

const { method } = admin.AdminService;

/** The RPCs behind `space`, `compact`, `listKeys` and `describeKey`. @internal */
export class SpaceCalls {
  readonly #caller: AdminCaller;

  constructor(caller: AdminCaller) {
    this.#caller = caller;
  }

  report(request: SpaceRequest, options?: CallOptions): Promise<SpaceReport> {
    const call = {
      ...({ operation: "read", route: "any", path: pathOf(method.space) } as const),
      body: encodeSpaceRequest(request),
      decode: (body: Uint8Array) => spaceOf(decode(admin.SpaceResponseSchema, body)),
    };
    const timed = { ...options, timeoutMs: options?.timeoutMs ?? SPACE_TIMEOUT_MS };
    return this.#caller.run(call, timed);
  }

  compactHistory(revision: number, options?: CallOptions): Promise<void> {
    const call = {
      ...({ operation: "write", route: "leader", path: pathOf(method.compactHistory) } as const),
      body: encodeCompactHistory(revision),
      decode: () => undefined,
    };
    return this.#caller.run(call, options);
  }

  release(options?: CallOptions): Promise<Compacted> {
    const call = {
      // As a read, a snapshot that fails would be repeated until the timeout.
      ...({ operation: "write", route: "any", path: pathOf(method.releaseSpace) } as const),
      body: new Uint8Array(0),
      decode: (body: Uint8Array) => compactedOf(decode(admin.ReleaseSpaceResponseSchema, body)),
    };
    const timed = { ...options, timeoutMs: options?.timeoutMs ?? COMPACT_TIMEOUT_MS };
    return this.#caller.run(call, timed);
  }

  list(request: ListRequest, options?: CallOptions): Promise<KeyListing> {
    const call = {
      operation: "read",
      route: request.consistency === "eventual" ? "any" : "leader",
      path: pathOf(method.listKeys),
      body: encodeListRequest(request),
      decode: (body: Uint8Array) => listingOf(decode(admin.ListKeysResponseSchema, body)),
    } as const;
    return this.#caller.run(call, options);
  }
}

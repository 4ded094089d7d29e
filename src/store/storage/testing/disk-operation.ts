import { invariant } from "../../../base/invariant.ts";

/** A disk operation, as passed to fault matchers and schedulers. */
export interface DiskOperation {
  readonly kind:
    | "open"
    | "read"
    | "write"
    | "sync"
    | "close"
    | "rename"
    | "unlink"
    | "readdir"
    | "mkdir"
    | "rmdir"
    | "stat"
    | "syncDirectory"
    | "lock";
  readonly path: string;
  /** Bytes read or written, or 0 for other operations. */
  readonly bytes: number;
}

/** Creates a system error like those that `FileSystem` rejects with. */
export function diskError(errno: string, path: string): Error {
  invariant(/^E[A-Z0-9]+$/.test(errno), `'${errno}' is not a system error code`);
  return Object.assign(new Error(`${errno}: ${path}`), { code: errno });
}

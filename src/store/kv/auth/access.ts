import type { KeyRange } from "../prefix-range.ts";
import type { AuthPermission } from "./auth-state.ts";
import { KeyRanges } from "./key-ranges.ts";

/** A user's effective permissions. */
export interface Access {
  /** The user name, for error messages. */
  readonly name: string;
  /** Whether the user may do everything. */
  readonly root: boolean;
  mayRead(range: KeyRange): boolean;
  mayWrite(range: KeyRange): boolean;
}

export class UserAccess implements Access {
  readonly name: string;
  readonly root: boolean;
  readonly #reads: KeyRanges;
  readonly #writes: KeyRanges;

  constructor(name: string, root: boolean, permissions: readonly AuthPermission[]) {
    this.name = name;
    this.root = root;
    this.#reads = new KeyRanges(permissions.filter(({ right }) => right !== "write"));
    this.#writes = new KeyRanges(permissions.filter(({ right }) => right !== "read"));
  }

  mayRead(range: KeyRange): boolean {
    return this.root || this.#reads.covers(range);
  }

  mayWrite(range: KeyRange): boolean {
    return this.root || this.#writes.covers(range);
  }
}

/** Full access for the program that embeds the node, which could open the data directory anyway. */
export const LOCAL_ACCESS: Access = new UserAccess("", true, []);

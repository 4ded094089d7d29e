import { EngineError } from "../../base/errors.ts";
import { explainHost, nameOf } from "../../host/shared/host-errors.ts";
import { isHostRemote } from "../../host/shared/reach-host.ts";
import { findSuccessor } from "../../host/shared/successor.ts";
import type { GuestDirectory } from "../../member/server/local/guest-directory.ts";
import { HOST_SOCKET_NAME as localPortName } from "../../store/storage/node/held-lock.ts";
import { askLockHolder } from "../../store/storage/node/lock-holder.ts";
import { fitsSocket } from "../../store/storage/node/socket-path.ts";
import { errnoOf } from "../../store/storage/storage-errors.ts";
import { timeCell } from "../listings/table.ts";

/** The process that has a directory open, as far as the directory's files show. */
export interface HostReport {
  /** Describes the host, if there is one. */
  readonly line: string | undefined;
  readonly json: object | null;
  /** Rewrites the reason why the socket did not respond. */
  explain(reason: string): string;
}

/** Reports on the host of a data directory, without needing a response from it. */
export class DirectoryHost {
  readonly endpoint: string;
  readonly directory: GuestDirectory;
  readonly #dataDir: string;

  constructor(directory: GuestDirectory, dataDir: string) {
    this.directory = directory;
    this.#dataDir = dataDir;
    // The endpoint appears in the output, so prefer the path that the user knows.
    const path = `${directory.lockDirectory}/${localPortName}`;
    this.endpoint = fitsSocket(path) ? `unix:${path}` : directory.link.endpoint;
  }

  /** Resolves to `undefined` if the files do not show whether a process has the directory open. */
  async report(): Promise<HostReport | undefined> {
    const state = await this.#state().catch((error: unknown) => {
      // Another user's lock folder cannot be read, and neither can its socket, which says so.
      if (errnoOf(error) !== "EACCES") throw error;
    });
    if (state === undefined) return undefined;
    const host = state.kind === "present" ? state.host : undefined;
    const since = timeCell(host?.sinceMs ?? null);
    const where = { dataDir: this.#dataDir, endpoint: this.endpoint };
    return {
      line: host && `${nameOf(host)}, since ${since}`,
      json: host ? { pid: host.pid, program: host.program, since } : null,
      explain: (reason) =>
        explainHost(new EngineError("CONNECTION_TIMEOUT", reason), where, state).message,
    };
  }

  async #state() {
    const found = await findSuccessor(this.directory);
    if (found?.sinceMs !== undefined) return { kind: "present", host: found } as const;
    if (found !== undefined) return { kind: "takingOver", successor: found } as const;
    const { lockDirectory, system } = this.directory;
    // Version 0.1.0 keeps no record, and the socket of a process on another machine looks dead.
    const isHidden =
      (await askLockHolder(lockDirectory, system)) !== undefined ||
      (await isHostRemote(this.directory));
    return isHidden ? undefined : ({ kind: "absent" } as const);
  }
}

import { resolve } from "node:path";
import { EngineError } from "../../base/errors.ts";
import { isMarkedAlone } from "../../member/server/local/standby/alone-marker.ts";
import { DirectoryStandby } from "../../member/server/local/standby/directory-standby.ts";
import { ENGINE_DEFAULTS } from "../../member/server/settings/options.ts";
import { files } from "../../platform/threads/files.ts";
import { followTakeovers } from "./follow-takeovers.ts";
import { HostElection } from "./host-election.ts";
import { HostStatus, isAlone, isIsolated } from "./host-status.ts";
import { followLeader } from "./leaderless.ts";
import { LostSettings } from "./lost-settings.ts";
import type { SharedConfig } from "./shared-engine.ts";

/** This process's part in a shared directory. */
interface OpenDirectory {
  readonly election: HostElection;
  readonly status: HostStatus;
  readonly lostSettings: LostSettings;
}

/** One `SharedEngine`'s use of a directory. The directory closes when the last user leaves. */
export interface DirectoryUse extends OpenDirectory {
  /** If this is the last user, the directory closes after `beforeClose`, which must not reject. */
  readonly leave: (beforeClose?: () => Promise<void> | undefined) => Promise<void>;
}

interface Entry {
  readonly opening: Promise<OpenDirectory>;
  opened?: OpenDirectory;
  users: number;
  isOver: boolean;
}

/** Opens a directory, or joins the engine that this process already has for it. */
export async function useDirectory(config: SharedConfig): Promise<DirectoryUse> {
  const name = await files.realpath(config.dataDir).catch(() => resolve(config.dataDir));
  const known = directoriesOfProcess().get(name);
  // The directory may have been replaced a moment ago.
  const isUsable = known !== undefined && !known.opened?.election.isLost() && !known.isOver;
  const entry = isUsable ? known : newEntry(name, config);
  entry.users += 1;
  const opened = await entry.opening;
  const stopComparing = opened.lostSettings.watch(config);
  const leave: DirectoryUse["leave"] = async (beforeClose) => {
    stopComparing();
    const pending = entry.users === 1 ? beforeClose?.() : undefined;
    if (pending !== undefined) await pending;
    entry.users -= 1;
    if (entry.users > 0) return;
    entry.isOver = true;
    await opened.election.close();
  };
  const isOffline = opened.election.listens === false && isIsolated(opened.status.current);
  const opener = `this process has already opened ${name} without cluster settings`;
  if (isOffline && (config.join ?? config.initialCluster) !== undefined) {
    await leave();
    const message = `${opener}, as a store of its own: pass the same settings to every start`;
    throw new EngineError("INVALID_REQUEST", message);
  }
  if (isOffline && config.listen !== undefined)
    process.emitWarning(`listen is ignored: ${opener}`, { code: "D_ENGINE_NOT_LISTENING" });
  return { ...opened, leave };
}

function newEntry(name: string, config: SharedConfig): Entry {
  const entries = directoriesOfProcess();
  const entry: Entry = { opening: open(config), users: 0, isOver: false };
  entries.set(name, entry);
  const end = (): void => {
    entry.isOver = true;
    if (entries.get(name) === entry) entries.delete(name);
  };
  entry.opening.then((opened) => {
    entry.opened = opened;
    return opened.election.closed.then(end);
  }, end);
  return entry;
}

async function open(config: SharedConfig): Promise<OpenDirectory> {
  const election = await HostElection.open(config);
  election.prepare();
  const { requestTimeoutMs = ENGINE_DEFAULTS.requestTimeoutMs } = config;
  const status = await HostStatus.open(election, requestTimeoutMs);
  const { lockDirectory } = election.directory!;
  // Peers might end a lease while the node is blocked or has no process.
  const cannotLoseLeases = (): boolean =>
    isIsolated(status.current) || (status.current.marksAlone && isMarkedAlone(lockDirectory));
  const takeover = followTakeovers(election, cannotLoseLeases);
  election.takeover = takeover;
  followLeader(election, status);
  const isHonored = (): boolean => status.current.readsRenewalFiles && isAlone(status.current);
  election.standby = new DirectoryStandby({
    lockDirectory,
    isHonored,
    isRelayed: () => election.hostsMember || !isAlone(status.current),
    pauses: [takeover, election.silentHost!],
    renewsForTakeover: () => takeover.allowsRenewalFiles && cannotLoseLeases(),
    renewsForHost: () => election.host.isPresent && isHonored() && cannotLoseLeases(),
  });
  return { election, status, lostSettings: new LostSettings(election, status) };
}

/**
 * Shared by all copies of this module in the process. The key names the layout of an entry, so a
 * copy of an older version keeps its own map and takes part like another process.
 */
function directoriesOfProcess(): Map<string, Entry> {
  const key = Symbol.for("d-engine.shared.4");
  const shared = globalThis as { [key]?: Map<string, Entry> };
  shared[key] ??= new Map();
  return shared[key];
}

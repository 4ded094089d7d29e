import { errnoOf, isResourceShortage } from "../storage-errors.ts";
import { type LocalSystem, localSystem, platformOf } from "./local-system.ts";
import { socketBehind } from "./lock-pointer.ts";
import { isRefusal, talkTo } from "./socket-path.ts";

/**
 * - `alive`: the socket accepted a connection.
 * - `dead`: its owner is proven dead.
 * - `unreachable`: nothing listens there, but the owner may still run.
 * - `unknown`: the attempt failed for another reason, such as a full backlog or missing permissions.
 */
export type SocketState = "alive" | "dead" | "unreachable" | "unknown";

/**
 * Connects to the socket that a name in the lock directory refers to. Rejects if this process is
 * out of descriptors.
 */
export async function probeSocket(name: string, system: LocalSystem): Promise<SocketState> {
  const path = await socketBehind(name, system);
  const error = await connectionError(path, system);
  if (error === undefined) return "alive";
  if (errnoOf(error) === "ENOENT") return "unreachable";
  if (!isRefusal(error)) return "unknown";
  const { refusalProvesDeath, socketsAreFiles } = platformOf(system);
  // An exiting process replaces its socket with a plain file and keeps running briefly.
  const isSocket = socketsAreFiles
    ? errnoOf(error) === "ECONNREFUSED"
    : (await system.files.lstat(path).catch(() => undefined))?.isFile() === false;
  return refusalProvesDeath && isSocket ? "dead" : "unreachable";
}

/** Whether the socket alone proves that its owner is dead. */
export async function isDead(name: string, system: LocalSystem = localSystem): Promise<boolean> {
  return (await probeSocket(name, system)) === "dead";
}

/** Whether a name in the lock directory refers to a socket that does not exist for this process. */
export async function isSocketMissing(name: string, system: LocalSystem): Promise<boolean> {
  return errnoOf(await connectionError(await socketBehind(name, system), system)) === "ENOENT";
}

async function connectionError(path: string, system: LocalSystem): Promise<unknown> {
  const error = await talkTo(path, system, (socket) =>
    new Promise<unknown>((resolve) => {
      socket.on("connect", () => resolve(undefined));
      socket.on("error", resolve);
    }).finally(() => socket.destroy()),
  );
  if (isResourceShortage(error)) throw error;
  return error;
}

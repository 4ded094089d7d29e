import type { ChildProcess } from "node:child_process";
import { once } from "node:events";

/** Kills `child` when this process exits. The returned function kills it now and awaits its exit. */
export function killOnExit(child: ChildProcess): () => Promise<void> {
  const exited = once(child, "exit");
  const kill = (): void => void child.kill("SIGKILL");
  process.once("exit", kill);
  return async () => {
    process.off("exit", kill);
    kill();
    await exited;
  };
}

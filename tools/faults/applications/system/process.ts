import type { Prng } from "../../../../src/simulator/prng.ts";
import { Inode, type OpenFile } from "./files.ts";
import type { Machine } from "./machine.ts";
import type { Port } from "./ports.ts";
import { Thread } from "./thread.ts";
import type { WorkerContext } from "./workers.ts";

/** Longer than the slice in which a start makes file calls without yielding. */
export const PREEMPTION_MS = 35;

/** A process, as the kernel knows it. */
export class SimulatedProcess {
  readonly machine: Machine;
  readonly pid: number;
  readonly random: Prng;
  readonly main: Thread;
  readonly descriptors = new Map<number, OpenFile>();
  /** The ports of the threads that make file calls. */
  readonly callPorts = new Set<Port>();
  /** All threads stand still until then, as after SIGSTOP. */
  suspendedUntilMs = 0;
  endedMs = Number.POSITIVE_INFINITY;
  failsNextSync = false;
  lacksDescriptors = false;
  /** Called before each system call. */
  onSystemCall: ((thread: Thread) => void) | undefined;
  onEnd: (() => void) | undefined;

  constructor(machine: Machine, pid: number, random: Prng) {
    this.machine = machine;
    this.pid = pid;
    this.random = random;
    this.main = new Thread(this, () => this.exit());
  }

  get isAlive(): boolean {
    return this.endedMs === Number.POSITIVE_INFINITY;
  }

  get isSuspended(): boolean {
    return this.suspendedUntilMs > this.machine.world.nowMs;
  }

  /** Like `process.exit`. */
  exit(): void {
    this.main.runtime.process.emit("exit", 0);
    this.#end(this.main.nowMs);
  }

  /** Like SIGKILL. */
  kill(): void {
    this.#end(this.machine.world.nowMs);
  }

  addThread(onIdle: () => void, worker: WorkerContext): Thread {
    return new Thread(this, onIdle, worker);
  }

  enterKernel(thread: Thread): void {
    if (this.random.chance(this.machine.traits.preemption)) thread.spend(PREEMPTION_MS);
    this.onSystemCall?.(thread);
  }

  /** Draws the time until a thread notices an event. */
  wakeUpMs(): number {
    return this.random.uniform(0.1, 1) * this.machine.traits.wakeUpMs;
  }

  addDescriptor(file: OpenFile): number {
    let fd = 3;
    while (this.descriptors.has(fd)) fd += 1;
    this.descriptors.set(fd, file);
    return fd;
  }

  closeDescriptor(fd: number): void {
    const file = this.descriptors.get(fd)!;
    if (file.inode.lockedBy === file) file.inode.lockedBy = undefined;
    this.descriptors.delete(fd);
  }

  /** Returns a file of `/proc`, if `path` names one. */
  procFile(path: string): Inode | undefined {
    if (this.machine.traits.platform !== "linux" || !path.startsWith("/proc/")) return undefined;
    const other = this.machine.processes.get(Number(/^\/proc\/(\d+)\/stat$/.exec(path)?.[1]));
    const stat = other && `${other.pid} (node) ${other.isSuspended ? "T" : "S"} 1\n`;
    const text = path === "/proc/sys/kernel/random/boot_id" ? "boot\n" : stat;
    if (text === undefined) return undefined;
    const file = new Inode(0, "file", 0);
    file.write(0, Buffer.from(text));
    return file;
  }

  #end(atMs: number): void {
    if (!this.isAlive) return;
    this.endedMs = atMs;
    this.machine.processes.delete(this.pid);
    this.main.end();
    for (const fd of [...this.descriptors.keys()]) this.closeDescriptor(fd);
    this.onEnd?.();
  }
}

import { readdirSync, readFileSync } from "node:fs";

/** CPU time of all processors since boot, in hundredths of a second. */
export interface ProcessorTicks {
  /** Time spent running any process. */
  readonly busy: number;
  /** Time that the hypervisor gave to other virtual machines. */
  readonly stolen: number;
  readonly all: number;
}

/** Reads the first line of `/proc/stat`: user, nice, system, idle, waiting, irq, softirq, steal. */
export function parseProcessorTicks(stat: string): ProcessorTicks {
  const fields = stat.slice(0, stat.indexOf("\n")).trim().split(/\s+/).slice(1, 9).map(Number);
  const [user = 0, nice = 0, system = 0, idle = 0, waiting = 0, irq = 0, soft = 0, stolen = 0] =
    fields;
  const busy = user + nice + system + irq + soft;
  return { busy, stolen, all: busy + stolen + idle + waiting };
}

/** Returns `undefined` if `/proc/stat` is unavailable. */
export function processorTicks(): ProcessorTicks | undefined {
  try {
    return parseProcessorTicks(readFileSync("/proc/stat", "latin1"));
  } catch {
    return undefined; // not Linux
  }
}

interface ProcessTicks {
  readonly parent: number;
  /** CPU ticks of the process and its exited children. */
  readonly ticks: number;
}

/** CPU ticks of this process and its descendants, including reaped ones. */
export function ownTicks(): number {
  const processes = new Map<number, ProcessTicks>();
  for (const name of readdirSync("/proc")) {
    if (!/^\d+$/.test(name)) continue;
    const found = ticksOf(Number(name));
    if (found !== undefined) processes.set(Number(name), found);
  }
  const isOurs = (pid: number): boolean => {
    if (pid === process.pid) return true;
    const parent = processes.get(pid)?.parent;
    return parent !== undefined && parent > 1 && isOurs(parent);
  };
  return [...processes].reduce((sum, [pid, { ticks }]) => sum + (isOurs(pid) ? ticks : 0), 0);
}

function ticksOf(pid: number): ProcessTicks | undefined {
  let stat: string;
  try {
    stat = readFileSync(`/proc/${pid}/stat`, "latin1");
  } catch {
    return undefined; // the process exited during the scan
  }
  // The name in parentheses may contain spaces, so split only the text after it.
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  const [user, system, endedUser, endedSystem] = fields.slice(11, 15).map(Number);
  return { parent: Number(fields[1]), ticks: user! + system! + endedUser! + endedSystem! };
}

/*
 * The process's real timers and clocks. Test frameworks replace the global ones, which would stop
 * every timeout and retry in the engine, so they are captured when this module loads. This is the
 * only module in `core` that is not pure, and only packages that do I/O may use it.
 */

/** The part of a Node.js `Timeout` that the engine uses. */
export interface RealTimer {
  ref(): RealTimer;
  unref(): RealTimer;
  refresh(): RealTimer;
}

type StartTimer = (callback: () => void, delayMs: number) => RealTimer;
type StopTimer = (timer: RealTimer | undefined) => void;
type Enqueue = (callback: () => void) => void;

interface Globals {
  readonly setTimeout: StartTimer & { readonly clock?: Readonly<Record<string, unknown>> };
  readonly clearTimeout: StopTimer;
  readonly setInterval: StartTimer;
  readonly clearInterval: StopTimer;
  readonly setImmediate: Enqueue;
  readonly queueMicrotask: Enqueue;
  readonly performance: { now(): number };
  readonly Date: { now(): number; readonly clock?: Readonly<Record<string, unknown>> };
  readonly process: { readonly nextTick: Enqueue; readonly hrtime: { bigint(): bigint } };
}

const globals = globalThis as unknown as Globals;
/** The fake clock of Jest, Vitest or Sinon, if installed already. It keeps what it has replaced. */
const fake = globals.setTimeout.clock ?? globals.Date.clock;

function original<Owner, Name extends keyof Owner & string>(owner: Owner, name: Name): Owner[Name] {
  return (fake?.[`_${name}`] as Owner[Name] | undefined) ?? owner[name];
}

const RealDate = original(globals, "Date");
const performance = original(globals, "performance");
const hrtime = original(globals.process, "hrtime");

/** The timer functions and clocks of Node.js, unaffected by fake timers. @internal */
export const realTime = {
  setTimeout: original(globals, "setTimeout") as StartTimer,
  clearTimeout: original(globals, "clearTimeout"),
  setInterval: original(globals, "setInterval"),
  clearInterval: original(globals, "clearInterval"),
  setImmediate: original(globals, "setImmediate"),
  queueMicrotask: original(globals, "queueMicrotask").bind(globalThis),
  nextTick: original(globals.process, "nextTick"),
  /** Like `performance.now()`. */
  nowMs: (): number => performance.now(),
  /** Like `Date.now()`. */
  wallMs: (): number => RealDate.now(),
  /** Like `process.hrtime.bigint()`. */
  hrtimeNs: (): bigint => hrtime.bigint(),
  /** See `Clock.dateShiftMs`. */
  dateShiftMs: (): number => (globals.Date === RealDate ? 0 : globals.Date.now() - RealDate.now()),
};

export type { KernelLock, LocalNet, LockTarget, Platform, StopSignal } from "./platform.js";
export { platformNamed, thisPlatform } from "./this-platform.js";
export { busyFileRetries } from "./windows/busy-files.js";

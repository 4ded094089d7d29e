export type { BedClient, CallKind, Fate } from "./bed-client.ts";
export type { Followed } from "./follow.ts";
export { follow } from "./follow.ts";
export { StoreBed } from "./store-bed.ts";

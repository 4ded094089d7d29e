import type { FuzzTarget } from "./target.ts";
import { clientTarget } from "./targets/client.ts";
import { codecTargets, configurationTarget } from "./targets/codec.ts";
import { configTargets } from "./targets/config.ts";
import { framingTargets } from "./targets/framing.ts";
import { identityTargets } from "./targets/identity.ts";
import { kvTarget } from "./targets/kv.ts";
import { messageTargets } from "./targets/messages.ts";
import { pageTargets } from "./targets/pages.ts";
import { peerTargets } from "./targets/peers.ts";
import { portTargets } from "./targets/ports.ts";
import { raftTarget } from "./targets/raft.ts";
import { snapshotTargets } from "./targets/snapshots.ts";
import { storageTargets } from "./targets/storage.ts";

/** One target for each decoder that reads bytes from the network or a disk. */
export const EVERY_TARGET: readonly FuzzTarget[] = [
  ...codecTargets,
  configurationTarget,
  ...messageTargets,
  kvTarget,
  ...peerTargets,
  raftTarget,
  ...storageTargets,
  ...snapshotTargets,
  ...pageTargets,
  ...configTargets,
  ...identityTargets,
  ...framingTargets,
  ...portTargets,
  clientTarget,
];

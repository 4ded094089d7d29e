/**
 * Types whose values only the library creates, even if a function accepts them as arguments. They
 * may gain members, so user implementations are not guaranteed to keep compiling. Users may
 * implement or construct every other input type.
 */
export const HANDED_OUT: ReadonlySet<string> = new Set([
  // Interfaces that users call.
  "Client.AuthAdmin",
  "Client.AuthPort",
  "Client.ClusterAdmin",
  "Client.EngineClient",
  "Client.KvOperations",
  "Client.KvPort",
  "Client.Watch",
  "Coordination.CoordinationClient",
  "Coordination.Held",
  "Coordination.Permit",
  "Coordination.Transaction",
  "DEngine.Engine",
  "Kv.Access",
  "Kv.KvReader",
  "Kv.ReadSource",
  "Node.HttpCall",
  "Node.HttpInput",
  "Node.ServedCall",
  "Node.ServedRequest",
  "Node.SharedStreams",
  "Node.UnaryRequest",
  "Server.AdminNode",
  "Server.Caller",
  "Server.GuestLink",
  "Server.LocalNode",
  "Server.LocalWatch",
  "ServerDriver.LocalMembership",
  // Fully resolved settings, from defaults and `resolve…` functions.
  "AdaptersRedlock.Settings",
  "Core.RaftOptions",
  "DEngine.EngineSettings",
  "Etcd.EtcdLimits",
  "Kv.KvLimits",
  "Node.StreamLimits",
  "Node.WatchBounds",
  "Server.EngineSettings",
  "Server.GrpcLimits",
  "ServerDriver.DriverOptions",
  "ServerDriver.WatchOptions",
  // Results that users read.
  "AdaptersRedlock.ExecutionStats",
  "Client.AuthDescription",
  "Client.ClusterMembers",
  "Client.MembersChanged",
  "Client.NodeReport",
  "Client.PeerReport",
  "Client.SnapshotInfo",
  "Client.StoreUsage",
  "Client.Verification",
  "Coordination.TransactionRange",
  "Core.Effects",
  "Core.PeerStatus",
  "Core.RaftStatus",
  "Core.WorkDone",
  "Jobs.JobError",
  "Kv.MemorySize",
  "Server.LocalNodeStatus",
  "Server.ResolvedSettings",
  "Server.StartedKvNode",
  "Server.StartedNode",
  "Testing.FaultCounts",
  "Testing.SimulationResult",
]);

/** Unions of names that grow with most releases. Programs match only the ones they know. */
export const GROWING: ReadonlySet<string> = new Set([
  "Core.EngineErrorCode",
  "DEngine.EngineErrorCode",
  "Server.SettingName",
]);

/** Unexported unions that select members, as in `Pick`. They cannot be widened to `string`. */
export const MEMBER_NAMES: ReadonlySet<string> = new Set(["LaterCounter", "PageCounter"]);

/**
 * Unexported classes that wire up a node's network or a client's recipes. Programs may only
 * pass them back to the library, so their members are not frozen.
 */
export const WIRING: ReadonlySet<string> = new Set([
  "GrpcTransport",
  "Network",
  "NodeSecurity",
  "RecipeScope",
]);

/**
 * Types of dependencies that the root package copies into its declarations. They change with those
 * dependencies, so their members are not frozen.
 */
export const VENDORED: ReadonlySet<string> = new Set([
  "Channel",
  "ChannelCredentials",
  "ChannelOptions",
  "DescMessage",
  "DescMethod",
  "DescService",
  "Message",
  "MessageInit",
  "Metadata",
]);

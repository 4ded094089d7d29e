/**
 * Types of which the library makes the values, also where a function takes them back. They may get
 * new members: a program with an implementation of its own is not kept compiling. Every other type
 * that goes in is one that users may implement or fill in.
 */
export const HANDED_OUT: ReadonlySet<string> = new Set([
  // To be called.
  "Client.AuthPort",
  "Client.EngineClient",
  "Client.KvOperations",
  "Client.KvPort",
  "Client.Watch",
  "Coordination.CoordinationClient",
  "Coordination.Held",
  "Coordination.Permit",
  "Kv.Access",
  "Kv.KvReader",
  "Kv.ReadSource",
  "Node.HttpCall",
  "Node.ServedCall",
  "Node.ServedRequest",
  "Node.SharedStreams",
  "Node.UnaryRequest",
  "Server.AdminNode",
  "Server.Caller",
  "Server.LocalNode",
  "Server.LocalWatch",
  "ServerDriver.LocalMembership",
  // Complete settings, as defaults and `resolve…` functions make them.
  "AdaptersRedlock.Settings",
  "Core.RaftOptions",
  "DEngine.EngineSettings",
  "Kv.KvLimits",
  "Node.StreamLimits",
  "Node.WatchBounds",
  "Server.EngineSettings",
  "Server.GrpcLimits",
  "ServerDriver.DriverOptions",
  "ServerDriver.WatchOptions",
  // To be read.
  "AdaptersRedlock.ExecutionStats",
  "Client.ClusterMembers",
  "Client.MembersChanged",
  "Client.NodeReport",
  "Client.PeerReport",
  "Core.Effects",
  "Core.PeerStatus",
  "Core.RaftStatus",
  "Core.WorkDone",
  "Kv.MemorySize",
  "Server.LocalNodeStatus",
  "Server.ResolvedSettings",
  "Server.StartedKvNode",
  "Server.StartedNode",
  "Testing.FaultCounts",
  "Testing.SimulationResult",
]);

/** Lists of names that get longer with most releases: programs look for those that they know. */
export const GROWING: ReadonlySet<string> = new Set([
  "Core.EngineErrorCode",
  "DEngine.EngineErrorCode",
  "Server.SettingName",
]);

/**
 * Classes that users cannot import and that hold a node's network together. Programs can only hand them
 * on to where the library takes them, and may count on nothing that they have.
 */
export const WIRING: ReadonlySet<string> = new Set(["GrpcTransport", "Network", "NodeSecurity"]);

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

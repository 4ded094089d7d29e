// @d-engine/core/testing
// Frozen from a release by tools/compatibility/types/freeze; never edited.
// biome-ignore-all lint: generated
// biome-ignore-all format: generated
// biome-ignore-all assist: generated
import * as Core from "@d-engine/core";
import * as CoreTesting from "@d-engine/core/testing";
import type * as Hidden from "./Hidden.mjs";

/* ClusterChecker */ (): CoreTesting.ClusterChecker => new CoreTesting.ClusterChecker();
/* ClusterChecker.committedEntry */ (it: CoreTesting.ClusterChecker, index: Core.LogIndex): Core.Entry | undefined => it.committedEntry(index);
/* ClusterChecker.committedIndex */ (it: CoreTesting.ClusterChecker): Core.LogIndex => it.committedIndex;
/* ClusterChecker.leaders */ (it: CoreTesting.ClusterChecker): ReadonlyMap<Core.Term, Core.NodeId> => it.leaders;
/* ClusterChecker.sent */ (it: CoreTesting.ClusterChecker, id: Core.NodeId, envelope: Core.Envelope): void => it.sent(id, envelope);
/* ClusterChecker.snapshotSaved */ (it: CoreTesting.ClusterChecker, id: Core.NodeId, __1_: Core.LogId): void => it.snapshotSaved(id, __1_);
/* ClusterChecker.started */ (it: CoreTesting.ClusterChecker, id: Core.NodeId, found: CoreTesting.RecoveredState, status: Core.RaftStatus): void => it.started(id, found, status);
/* ClusterChecker.stepped */ (it: CoreTesting.ClusterChecker, id: Core.NodeId, effects: Core.Effects, status: Core.RaftStatus): void => it.stepped(id, effects, status);
/* ClusterChecker.synced */ (it: CoreTesting.ClusterChecker, id: Core.NodeId, batch: Core.BatchId): void => it.synced(id, batch);
/* DurableModel */ (): CoreTesting.DurableModel => new CoreTesting.DurableModel();
/* DurableModel.everHeld */ (it: CoreTesting.DurableModel, __0_: Core.LogId): boolean => it.everHeld(__0_);
/* DurableModel.hardState */ (it: CoreTesting.DurableModel): Core.HardState | undefined => it.hardState;
/* DurableModel.recovered */ (it: CoreTesting.DurableModel, id: Core.NodeId, found: CoreTesting.RecoveredState): void => it.recovered(id, found);
/* DurableModel.snapshot */ (it: CoreTesting.DurableModel): Core.LogId | undefined => it.snapshot;
/* DurableModel.snapshotSaved */ (it: CoreTesting.DurableModel, label: Core.LogId): void => it.snapshotSaved(label);
/* DurableModel.synced */ (it: CoreTesting.DurableModel, batch: Core.BatchId): void => it.synced(batch);
/* DurableModel.termAt */ (it: CoreTesting.DurableModel, index: Core.LogIndex): Core.Term | undefined => it.termAt(index);
/* DurableModel.voteIn */ (it: CoreTesting.DurableModel, term: Core.Term): Core.NodeId | undefined => it.voteIn(term);
/* DurableModel.wrote */ (it: CoreTesting.DurableModel, effects: Core.Effects): void => it.wrote(effects);
/* RecoveredState */ (needed: Hidden.Needed<CoreTesting.RecoveredState>): "hardState" | "base" | "entries" => needed;
/* RecoveredState.base */ (made: Core.LogId): Pick<CoreTesting.RecoveredState, "base"> => ({ base: made });
/* RecoveredState.entries */ (made: readonly Core.Entry[]): Pick<CoreTesting.RecoveredState, "entries"> => ({ entries: made });
/* RecoveredState.hardState */ (made: Core.HardState | undefined): Pick<CoreTesting.RecoveredState, "hardState"> => ({ hardState: made });
/* RecoveredState.snapshot */ (made: Core.LogId | undefined): Pick<CoreTesting.RecoveredState, "snapshot"> => ({ snapshot: made });
/* checkInvariants */ (status: Core.RaftStatus, previous: Core.RaftStatus | undefined): void => CoreTesting.checkInvariants(status, previous);
/* checkSent */ (id: Core.NodeId, __1_: Core.Envelope, durable: CoreTesting.DurableModel): void => CoreTesting.checkSent(id, __1_, durable);
/* quorumVote */ (sets: Required<Hidden.VoterSetsGiven>, voteOf: (id: Core.NodeId) => boolean | undefined): Hidden.VoteResult => CoreTesting.quorumVote({ incoming: sets.incoming, outgoing: sets.outgoing }, voteOf);
/* quorumsMeet */ (a: Required<Hidden.VoterSetsGiven>, b: Required<Hidden.VoterSetsGiven>): boolean => CoreTesting.quorumsMeet({ incoming: a.incoming, outgoing: a.outgoing }, { incoming: b.incoming, outgoing: b.outgoing });
/* voterSetsOf */ (configuration: Core.MembershipConfiguration): Hidden.VoterSets => CoreTesting.voterSetsOf(configuration);

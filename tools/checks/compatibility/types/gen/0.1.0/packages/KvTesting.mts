// @d-engine/kv/testing
// Frozen from a release by tools/compatibility/types/freeze; never edited.
// biome-ignore-all lint: generated
// biome-ignore-all format: generated
// biome-ignore-all assist: generated
import * as Core from "@d-engine/core";
import * as KvTesting from "@d-engine/kv/testing";
import type * as Hidden from "./Hidden.mjs";

/* StateMachineSubject */ <Machine extends Core.StateMachine<unknown>,>(needed: Hidden.Needed<KvTesting.StateMachineSubject<Machine>>): "create" | "commands" | "refused" | "fingerprint" => needed;
/* StateMachineSubject.commands */ <Machine extends Core.StateMachine<unknown>,>(it: KvTesting.StateMachineSubject<Machine>): readonly Uint8Array[] => it.commands;
/* StateMachineSubject.commands */ <Machine extends Core.StateMachine<unknown>,>(made: readonly Uint8Array[]): Pick<KvTesting.StateMachineSubject<Machine>, "commands"> => ({ commands: made });
/* StateMachineSubject.create */ <Machine extends Core.StateMachine<unknown>,>(it: KvTesting.StateMachineSubject<Machine>): Machine => it.create();
/* StateMachineSubject.create */ <Machine extends Core.StateMachine<unknown>,>(made: () => Machine): Hidden.Made<KvTesting.StateMachineSubject<Machine>, "create"> => ({ create: made });
/* StateMachineSubject.fingerprint */ <Machine extends Core.StateMachine<unknown>,>(it: KvTesting.StateMachineSubject<Machine>, machine: Machine): unknown => it.fingerprint(machine);
/* StateMachineSubject.fingerprint */ <Machine extends Core.StateMachine<unknown>,>(made: (machine: Machine) => unknown): Hidden.Made<KvTesting.StateMachineSubject<Machine>, "fingerprint"> => ({ fingerprint: made });
/* StateMachineSubject.refused */ <Machine extends Core.StateMachine<unknown>,>(it: KvTesting.StateMachineSubject<Machine>): readonly Uint8Array[] => it.refused;
/* StateMachineSubject.refused */ <Machine extends Core.StateMachine<unknown>,>(made: readonly Uint8Array[]): Pick<KvTesting.StateMachineSubject<Machine>, "refused"> => ({ refused: made });
/* describeStateMachine */ <Machine extends Core.StateMachine<unknown>,>(name: string, open: () => KvTesting.StateMachineSubject<Machine> | Promise<KvTesting.StateMachineSubject<Machine>>): void => KvTesting.describeStateMachine<Machine>(name, open);

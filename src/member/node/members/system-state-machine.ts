import { EngineError } from "../../../base/errors.ts";
import type { LogIndex, NodeId } from "../../../base/ids.ts";
import { assertNever } from "../../../base/invariant.ts";
import type { MembershipConfiguration } from "../../../raft/membership/configuration.ts";
import type { PagedState } from "../../../raft/ports/page-store.ts";
import type {
  StateMachine,
  StateRestoration,
  StateSnapshot,
} from "../../../raft/ports/state-machine.ts";
import {
  type Alarm,
  decodeSystemCommand,
  type ExpectedMember,
  isSystemCommand,
  type Place,
  placeOf,
  type RaiseLevel,
  type ReservedPromotion,
  type SystemCommand,
  unwrapOpaque,
} from "../driver/membership/system-command.ts";
import { withAlarmChange } from "../kv-node/raised-alarms.ts";
import { checkLevel } from "./feature-levels.ts";
import { InstanceRegistry } from "./instance-registry.ts";
import { withSystemRecords } from "./system-pages.ts";
import { SystemRestoration, SystemSnapshot } from "./system-snapshot.ts";

/**
 * Wraps the user's state machine with the cluster's own replicated state. Intercepts system
 * commands before the inner state machine sees them, so they never count as changes to the store.
 *
 * @typeParam Result the inner state machine's result type
 */
export class SystemStateMachine<Result> implements StateMachine<Result> {
  readonly inner: StateMachine<Result>;
  /** `snapshot` and `restore` are defined only if the inner state machine has both. */
  declare readonly snapshot?: () => StateSnapshot;
  declare readonly restore?: () => StateRestoration;
  /** @internal */
  readonly paged: PagedState | undefined;
  #registry = new InstanceRegistry();
  #hasData = false;
  readonly #bootstrap: MembershipConfiguration | undefined;
  /** Called after a member's address is recorded or a snapshot is restored. */
  onPlaced: (() => void) | undefined;
  /** Called after an entry that may carry a term marker or ask for a state check is applied. */
  onNote: ((note: RaiseLevel, index: LogIndex) => void) | undefined;

  /** `bootstrap` is the configuration before the first log entry, if known. */
  constructor(inner: StateMachine<Result>, bootstrap?: MembershipConfiguration) {
    this.inner = inner;
    this.#bootstrap = bootstrap;
    if (bootstrap !== undefined) this.#registry.configured(bootstrap);
    if (inner.snapshot === undefined || inner.restore === undefined) return;
    // These are methods, so they must be called with `inner` as `this`.
    const { snapshot, restore } = inner;
    const withRecords = (state: StateSnapshot) => new SystemSnapshot(this.#registry, state);
    const withRegistry = (restoration: StateRestoration) =>
      new SystemRestoration(restoration, (registry) => {
        this.#registry = registry;
        this.#hasData = true;
        this.onPlaced?.();
      });
    this.snapshot = () => withRecords(snapshot.call(inner));
    this.restore = () => withRegistry(restore.call(inner));
    this.paged = inner.paged && withSystemRecords(inner.paged, withRecords, withRegistry);
  }

  get lastApplied(): LogIndex {
    return this.inner.lastApplied;
  }

  get snapshotRecords(): number | undefined {
    return this.inner.snapshotRecords;
  }

  /** Whether a client command was ever applied, or a snapshot that may contain one was restored. */
  get hasData(): boolean {
    return this.#hasData;
  }

  /** Whether a node is a member of the applied configuration. */
  isMember(id: NodeId): boolean {
    return this.#registry.isMember(id);
  }

  /** Returns the instance recorded at a member's first contact. */
  instanceOf(id: NodeId): string | undefined {
    return this.#registry.instanceOf(id);
  }

  /**
   * Returns the index of the entry that removed this instance, or `undefined` if it was not removed
   * or the removal has been forgotten (`REMOVALS_MAX`).
   */
  removalOf(id: NodeId, instanceId: string): LogIndex | undefined {
    const removal = this.#registry.removalOf(id);
    return removal?.instanceId === instanceId ? removal.index : undefined;
  }

  /** Returns the address recorded for a member since it was added, if any. */
  placeOf(id: NodeId): Place | undefined {
    return this.#registry.placeOf(id);
  }

  /** Returns the first address of an initial member that was never removed. @internal */
  initialAddressOf(id: NodeId): string | undefined {
    if (this.formerInstanceOf(id) !== undefined) return undefined;
    return this.#bootstrap?.members.find((member) => member.id === id)?.address;
  }

  /** Returns the instance that a node had when it was last removed, if still remembered. */
  formerInstanceOf(id: NodeId): string | undefined {
    return this.#registry.removalOf(id)?.instanceId;
  }

  /** Includes the removals that are remembered from before IDs were retired. */
  get highestFormerId(): number {
    const { reservations, removals } = this.#registry;
    return Math.max(reservations.highestId, ...removals.map(([id]) => id));
  }

  reservedPromotionOf(id: NodeId): ReservedPromotion | undefined {
    return this.#registry.reservations.promotionOf(id);
  }

  /** The voter that is being replaced, until it has been added again as a learner. */
  get expectedMember(): ExpectedMember | undefined {
    return this.#registry.expected;
  }

  /** The alarms that operators have raised. @internal */
  get alarms(): readonly Alarm[] {
    return this.#registry.alarms;
  }

  /** The feature level that all members have announced support for. */
  get level(): number {
    return this.#registry.level;
  }

  validate(command: Uint8Array): void {
    // Otherwise the inner state machine might skip the unknown field and accept a client operation
    // after it, while `apply` would execute the same bytes as a system command.
    if (isSystemCommand(command)) {
      throw new EngineError(
        "INVALID_REQUEST",
        "the write command starts with a reserved system command tag",
      );
    }
    this.inner.validate(unwrapOpaque(command));
  }

  /** System commands return no result, since only the system itself proposes them. */
  apply(index: LogIndex, command: Uint8Array): Result {
    if (!isSystemCommand(command)) {
      this.#hasData = true;
      return this.inner.apply(index, unwrapOpaque(command));
    }
    const decoded = decodeSystemCommand(command);
    this.#execute(decoded, index);
    this.inner.skip(index);
    if (decoded.kind === "raiseLevel") this.onNote?.(decoded, index);
    return undefined as Result;
  }

  #execute(command: SystemCommand, index: LogIndex): void {
    switch (command.kind) {
      case "registerInstance":
        this.#registry.register(command.nodeId, command.instanceId);
        return;
      case "raiseLevel":
        checkLevel(command.level);
        this.#registry.raiseLevel(command.level);
        if (command.alarmChange !== undefined) {
          this.#registry.alarms = withAlarmChange(this.alarms, command.alarmChange);
        }
        return;
      case "placeMember": {
        const { nodeId, instanceId, address, zone, profile } = command;
        this.#registry.place(nodeId, instanceId, placeOf(address, zone, profile));
        this.onPlaced?.();
        return;
      }
      case "reserveId":
        this.#registry.reservations.reserve(command.nodeId, {
          promotion: command.promotion,
          index,
        });
        return;
      case "expectMember":
        this.#registry.expected = command.member;
        return;
      default:
        assertNever(command);
    }
  }

  skip(index: LogIndex): void {
    this.inner.skip(index);
  }

  /** Also forgets the instances of removed nodes. */
  configured(configuration: MembershipConfiguration): void {
    this.#registry.configured(configuration);
    this.inner.configured?.(configuration);
  }
}

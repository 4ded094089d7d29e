import type { AuthState } from "../../../store/kv/auth/auth-state.ts";
import { deniedRoot } from "../../../store/kv/auth/denials.ts";
import type { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import type { AuthCommand } from "../../../wire/codec/kv-command.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { encodeKvWrite } from "../../../wire/codec/write-marks.ts";
import type { DeadlineOptions } from "../driver/request-options.ts";
import { accessOf, type Caller, throwDenial } from "./caller.ts";

export interface AuthOptions extends DeadlineOptions {
  /** @defaultValue the embedding program */
  readonly caller?: Caller | undefined;
}

/** Checks and changes access control on a node. */
export interface NodeAuth {
  /** The users and roles that this node has applied. */
  readonly state: AuthState;
  /** @throws EngineError `UNAUTHENTICATED` or `PERMISSION_DENIED` unless the caller is root */
  checkRoot(caller: Caller | undefined, what: string): void;
  /** @throws EngineError `UNAUTHENTICATED` if auth is enabled and the caller is unknown */
  checkUser(caller: Caller | undefined): void;
  /** Resolves with the new state once the change is applied on this node. Rejects like a write. */
  change(command: AuthCommand, options?: AuthOptions): Promise<AuthState>;
}

export interface StoreAuthSetup {
  readonly store: KvStateMachine;
  /** Proposes an encoded change, and rejects if the change is refused. */
  readonly propose: (command: Uint8Array, options: AuthOptions) => Promise<unknown>;
}

export class StoreAuth implements NodeAuth {
  readonly #setup: StoreAuthSetup;
  readonly #commands = new Slab();

  constructor(setup: StoreAuthSetup) {
    this.#setup = setup;
  }

  get state(): AuthState {
    return this.#setup.store.auth;
  }

  checkRoot(caller: Caller | undefined, what: string): void {
    const access = accessOf(this.state, caller);
    if (access !== undefined) throwDenial(deniedRoot(access, what));
  }

  checkUser(caller: Caller | undefined): void {
    accessOf(this.state, caller);
  }

  async change(command: AuthCommand, options: AuthOptions = {}): Promise<AuthState> {
    await this.#setup.propose(encodeKvWrite(this.#commands, command), options);
    return this.state;
  }
}

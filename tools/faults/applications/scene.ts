import { World } from "../../../src/simulator/world/world.ts";
import type { Machine } from "./system/machine.ts";
import { TENANT_RULES } from "./tenants/evidence.ts";
import { Troubles } from "./troubles.ts";

/** The promises that a run checks. docs/internals/testing.md explains them. */
export const RULES = [
  "once",
  "order",
  "freshness",
  "exclusion",
  "neighbor",
  "turns",
  "progress",
  "stop",
  "rest",
  "crash",
  ...TENANT_RULES,
] as const;
export type Rule = (typeof RULES)[number];

export interface Finding {
  readonly rule: Rule;
  readonly message: string;
}

/** What the processes and checks of one run share. */
export class Scene {
  readonly world = new World();
  readonly troubles = new Troubles();
  /** The first finding for each rule. */
  readonly findings: Finding[] = [];
  /** How often something has happened, which shows that the run has tested it. */
  readonly counts: Record<string, number> = {};
  /** Once this is set, programs make no new calls. Their workers and leader tasks stay. */
  isQuiet = false;
  /** Until then, programs write almost without a pause. */
  busyUntilMs = 0;
  /** If set, the next process that writes sends over a thousand writes at once. */
  floods = false;
  /** When a process last stopped, ended or lost its disk, any of which can change the host. */
  lastExitMs = Number.NEGATIVE_INFINITY;
  /** When the last fault other than a clean stop began. */
  lastFaultMs = Number.NEGATIVE_INFINITY;
  /** A cluster accepts exchanges once its leader has heard from all members that they can apply them. */
  hasExchangesSinceMs: number | undefined;
  /** When a member first stopped taking part. */
  firstFailoverMs = Number.POSITIVE_INFINITY;
  /** The machine whose member is being removed, or has been, and since when. */
  removed: Machine | undefined;
  removedMs = Number.POSITIVE_INFINITY;
  readonly #print: ((line: string) => void) | undefined;

  constructor(print: ((line: string) => void) | undefined) {
    this.#print = print;
  }

  note(text: string): void {
    this.#print?.(`${this.world.nowMs.toFixed(3).padStart(11)}  ${text}`);
  }

  count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1;
  }

  report(rule: Rule, message: string): void {
    this.note(`BREAKS ${rule}: ${message}`);
    if (!this.findings.some((finding) => finding.rule === rule))
      this.findings.push({ rule, message });
  }
}

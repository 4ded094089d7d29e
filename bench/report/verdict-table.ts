import { FIGURES } from "../judge/figures.ts";
import type { Judgement } from "../judge/judge.ts";
import type { Change } from "../judge/regress.ts";
import type { Target } from "../judge/targets.ts";
import { type Table, withInterval } from "./scenario-table.ts";
import { times } from "./text.ts";

/** Tabulates the targets with their measured values. */
export function targetTable(judgements: readonly Judgement[]): Table {
  return {
    header: ["what", "target", "measured", "result"],
    rows: judgements.map(({ target, value, verdict, isDisturbed }) => [
      target.row,
      boundText(target),
      value === undefined ? "" : withInterval(value, textOf(target)),
      [verdict, ...(isDisturbed && value !== undefined ? ["disturbed"] : [])].join("; "),
    ]),
  };
}

function boundText(target: Target): string {
  const text = textOf(target);
  return "atLeast" in target.bound
    ? `at least ${text(target.bound.atLeast)}`
    : `below ${text(target.bound.below)}`;
}

/** Picks the formatter for a ratio or for the figure's own unit. */
function textOf({ to, figure }: Target): (value: number) => string {
  return to === undefined ? FIGURES[figure].text : times;
}

/** Tabulates the changes between two runs, as ratios to their references. */
export function changeTable(changes: readonly Change[]): Table {
  return {
    header: ["scenario", "what", "subject", "figure", "before", "after", "verdict"],
    rows: changes.map((change) => [
      ...[change.scenario, change.what, change.subject, FIGURES[change.figure].title],
      ...[withInterval(change.before), withInterval(change.after)],
      change.isDisturbed ? `${change.verdict}; disturbed` : change.verdict,
    ]),
  };
}

import { type HistoryOperation, isAcknowledgedWrite } from "./checkers/history.ts";
import type { BrokenNode, Plan } from "./swarm/plan.ts";

/** Splits a `rule: message` string. */
export function ruleOf(finding: string): [rule: string, message: string] {
  const at = finding.indexOf(": ");
  return [finding.slice(0, at), finding.slice(at + 2)];
}

/** The nodes that stay broken at the end of a run. */
export function brokenOf({ ending }: Plan): readonly BrokenNode[] {
  return ending.kind === "quorumOnly" ? ending.broken : [];
}

/** Whether a history has enough completed operations to be meaningful. */
export function isAnsweredEnough(
  history: readonly HistoryOperation[],
  { answeredMin, writesMin }: { readonly answeredMin: number; readonly writesMin: number },
): boolean {
  const answered = history.filter(({ status }) => status === "ok");
  return answered.length >= answeredMin && answered.filter(isAcknowledgedWrite).length >= writesMin;
}

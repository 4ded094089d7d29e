import { type Evidence, nameOf } from "./evidence.ts";
import type { Receipt } from "./handler.ts";
import { isFinished, isUndoing, type Moment, type StoredJob } from "./timeline.ts";

/** Checks that each job is added once and ends once, together with the writes of its hooks. */
export function checkEnds(evidence: Evidence, hasOnFailed: boolean): void {
  const accounts = new Map<string, string>();
  for (const moment of evidence.moments) {
    const receipts = new Map(
      [...written(moment, "receipt/")].map(([id, json]) => [id, JSON.parse(json) as Receipt]),
    );
    checkSerializable(evidence, moment, receipts, accounts);
    checkCommit(evidence, moment, receipts);
    if (hasOnFailed) checkOnFailed(evidence, moment);
    for (const [key, value] of written(moment, "account/")) accounts.set(`account/${key}`, value);
  }
  checkAdds(evidence);
  checkChildren(evidence);
}

/** Returns the values that a commit has put under a prefix, by the rest of their keys. */
function written({ changes }: Moment, prefix: string): Map<string, string> {
  const puts = changes.filter(({ key, value }) => key.startsWith(prefix) && value !== undefined);
  return new Map(puts.map(({ key, value }) => [key.slice(prefix.length), value!]));
}

/** The hooks of one commit have all read the state before it, so each must precede those that overwrite its reads. */
function checkSerializable(
  { judge }: Evidence,
  moment: Moment,
  receipts: ReadonlyMap<string, Receipt>,
  accounts: ReadonlyMap<string, string>,
): void {
  const where = `at revision ${moment.revision}`;
  if (receipts.size > 1) judge.count("commits with several hooks");
  for (const [id, { read }] of receipts) {
    for (const [key, value] of Object.entries(read))
      if (value !== (accounts.get(key) ?? ""))
        judge.report("ends", `the hook of job ${id} commits ${where} after a stale read of ${key}`);
  }
  const left = new Map(receipts);
  const stored = written(moment, "account/");
  // The last of them has written nothing that another has read.
  while (left.size > 0) {
    const last = [...left].find(([id, { read }]) =>
      [...left].every(([other, { wrote }]) => other === id || !wrote.some((key) => key in read)),
    );
    if (last === undefined)
      return judge.report("ends", `the hooks of ${[...left.keys()]} have no order ${where}`);
    left.delete(last[0]);
  }
  const writes = [...receipts].flatMap(([id, { wrote }]) => wrote.map((key) => `${key}=${id}`));
  const keys = new Set([...receipts.values()].flatMap(({ wrote }) => wrote));
  const isExplained = [...stored].every(([key, id]) => writes.includes(`account/${key}=${id}`));
  if (!isExplained || keys.size !== stored.size)
    judge.report("ends", `the accounts differ from the receipts ${where}`);
}

function checkCommit(evidence: Evidence, moment: Moment, receipts: ReadonlyMap<string, Receipt>) {
  const { judge } = evidence;
  const where = `at revision ${moment.revision}`;
  const added = moment.jobs.flatMap(({ before, after }) => (before || !after ? [] : [after]));
  const followUps = new Set(
    added.map(({ script }) => script.name).filter((name) => /^follow/.test(name)),
  );
  const unexplained = new Set(receipts.keys());
  for (const { id, before, after } of moment.jobs) {
    if (before === undefined) continue;
    if (before.record.state === "completed" && after && after.record.state !== "completed")
      judge.report("ends", `${nameOf(before)} is no longer completed ${where}`);
    if (isFinished(before)) continue;
    // In a full store, a job may give way to the writes of its hook.
    if (after ? after.record.state !== "completed" : !receipts.has(id)) {
      if (after === undefined && !mayBeRemoved(evidence, before, moment))
        judge.report("ends", `${nameOf(before)} disappears ${where}`);
      continue;
    }
    judge.count("completed jobs");
    const run = before.claim && evidence.claimOf({ id, token: before.claim.token }).run;
    const { hook } = before.script;
    if (!run?.end?.hasReturned || before.claim!.isCanceled || isUndoing(before))
      judge.report("ends", `${nameOf(before)} completes ${where} without a handler's success`);
    else if (hook && receipts.get(id)?.token !== run.token)
      judge.report("ends", `${nameOf(before)} completes ${where} without its writes`);
    else if (hook?.adds && !followUps.delete(hook.adds.script.name))
      judge.report("ends", `${nameOf(before)} completes ${where} without its follow-up`);
    unexplained.delete(id);
  }
  for (const what of [...unexplained, ...followUps])
    judge.report("ends", `a hook's write for ${what} commits ${where} without its job`);
}

/** A job is removed unfinished only if it is canceled, or its parent has ended. */
function mayBeRemoved({ journal, moments }: Evidence, job: StoredJob, { revision, at }: Moment) {
  if (journal.cancels.some(({ subject, sentAt }) => subject === job.id && sentAt <= at))
    return true;
  const { parent } = job.record;
  return moments.some(({ jobs, revision: earlier }) => {
    const change = earlier <= revision ? jobs.find(({ id }) => id === parent?.id) : undefined;
    return change && (!change.after || isFinished(change.after) || isUndoing(change.after));
  });
}

function checkOnFailed({ judge }: Evidence, moment: Moment): void {
  const failures = written(moment, "failure/");
  for (const { id, before, after } of moment.jobs) {
    if (after?.record.state !== "failed" || before?.record.state === "failed") continue;
    if (failures.get(id) !== after.record.error!.name) {
      const what = `${nameOf(after)} fails at revision ${moment.revision} with ${after.record.error!.name}`;
      judge.report("ends", `${what}, but onFailed writes ${failures.get(id)}`);
    }
    failures.delete(id);
  }
  for (const id of failures.keys())
    judge.report("ends", `onFailed commits at revision ${moment.revision} without job ${id}`);
}

function checkAdds({ moments, journal, judge }: Evidence): void {
  const ids = new Map<string, string>();
  for (const { before, after } of moments.flatMap(({ jobs }) => jobs)) {
    // The retry of a job that was undone repeats its steps, and so adds new children.
    if (before?.record.undo?.state === "done" && after && !isFinished(after))
      for (const child of after.script.children) ids.delete(child.script.name);
    if (before || !after || after.record.schedule) continue;
    // The retry of a parent adds a removed child again, under its id.
    if ((ids.get(after.script.name) ?? after.id) !== after.id)
      judge.report("ends", `${after.script.name} is added twice`);
    ids.set(after.script.name, after.id);
  }
  for (const { subject, end } of journal.adds) {
    for (const { script } of subject) {
      if (end?.outcome === (ids.has(script.name) ? "rejected" : "done"))
        judge.report("ends", `the add of ${script.name} was ${end.outcome}, but the store differs`);
    }
  }
}

/** Compares what a parent's handler has got with how its children had ended by then. */
function checkChildren(evidence: Evidence): void {
  const { moments, journal, judge } = evidence;
  for (const { id, name, children = [], step } of journal.runs) {
    for (const [index, heard] of children.entries()) {
      const ends = moments.flatMap(({ jobs }) =>
        jobs.flatMap(({ before, after }) => {
          const { parent } = before?.record ?? {};
          if (parent?.id !== id || parent.index !== index || isFinished(before!)) return [];
          return after && !isFinished(after) ? [] : [endOf(before!, after)];
        }),
      );
      judge.count("ends that parents have heard of");
      if (!ends.some((pattern) => pattern.test(heard)))
        judge.report("ends", `${name} hears "${heard}" in step ${step}, not one of ${ends}`);
    }
  }
}

function endOf({ script }: StoredJob, after: StoredJob | undefined): RegExp {
  if (after === undefined) return new RegExp(`canceled|^${script.name}$`);
  const { state, error, isResultDropped } = after.record;
  if (isResultDropped) return /too full/;
  return new RegExp(state === "failed" ? RegExp.escape(error!.message) : `^${script.name}$`);
}

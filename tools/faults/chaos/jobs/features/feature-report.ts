import type { Violation } from "../history.ts";
import { failuresOf, type RoundReport } from "../round-report.ts";
import { checkFeatures, type Evidence } from "./check-features.ts";
import { type Finding, RULES } from "./feature-events.ts";
import type { StoreHistory } from "./store-history.ts";

/** Every plan reaches these, however its timing turns out. */
const floors = ["steps", "replays", "signals", "children", "failures", "retries"] as const;

/** Without `store`, the round has been cut short and its history could not be read. */
export function featureReportOf(
  { store, ...rest }: Omit<Evidence, "store"> & { readonly store: StoreHistory | undefined },
  cutShort: readonly Violation[],
  durationMs: number,
): RoundReport {
  const { journal } = rest;
  const evidence = store && { ...rest, store };
  const findings: Finding[] = [
    ...journal.all("violation").map(({ rule, message }) => [rule, message] as const),
    ...(evidence ? checkFeatures(evidence) : []),
  ];
  const violations = findings.map(([rule, message]) => ({ rule: RULES[rule], message }));
  const figures = evidence && figuresOf(evidence);
  const missed = floors.filter((name) => !figures?.[name]).map((name) => `no ${name}`);
  const faults = journal.all("struck").map(({ fault }) => fault);
  const counts = Object.entries(figures ?? {}).map(([name, count]) => `${count} ${name}`);
  return {
    summary: `${(durationMs / 1_000).toFixed(1)} s; ${faults.join(", ")}; ${counts.join(", ")}`,
    failures: failuresOf([...violations, ...cutShort], journal.all("reported"), missed),
  };
}

function figuresOf({ journal, store }: Evidence) {
  const lives = [...store.lives.values()];
  const ends = lives.flatMap((life) => life.ends);
  const failures = ends.flatMap(({ record }) => (record?.state === "failed" ? record.error! : []));
  const failuresBy = (text: string) => failures.filter((one) => one.message.includes(text)).length;
  const sends = (outcome: boolean) => journal.all("sent").filter((one) => one.outcome === outcome);
  return {
    jobs: lives.length,
    runs: journal.all("started").length,
    isolated: journal.all("started").filter(({ isIsolated }) => isIsolated).length,
    steps: journal.all("ran").length,
    replays: journal.all("got").length - journal.got.size,
    signals: sends(true).length,
    "refused signals": sends(false).length,
    children: lives.filter(({ data }) => data[0]!.script.parentId !== undefined).length,
    canceled: ends.filter(({ record }) => record === undefined).length,
    failures: failures.length,
    "by a timeout": failuresBy("did not finish"),
    "by a kill": failuresBy("lost the job"),
    retries: lives.flatMap(({ revivals }) => revivals).length,
    postponed: journal.all("postponed").length,
    replaced: lives.flatMap(({ data }) => data.slice(1)).length,
    reports: journal.all("followed").reduce((sum, { reports }) => sum + reports, 0),
  };
}

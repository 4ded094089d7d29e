import type { BenchResult } from "../../bench-result.ts";
import type { ScenarioName } from "../../scenarios/index.ts";
import { advantage, loadsOf, noted, read, scenarioOf } from "../readings.ts";
import {
  callersOf,
  figure,
  labelOf,
  lastRow,
  lossesIn,
  panelOf,
  type Question,
  type Row,
} from "./question.ts";

const etcd = "etcd, own client";
const ratio = "d-engine vs. etcd";

export function besideEtcd(result: BenchResult): Question {
  const rowsOf = (name: ScenarioName, subject: string, client: string) =>
    loadsOf(scenarioOf(result, name), /^(?!eventual)/, "perSecond").map((load): Row => {
      const what = load.what.replace("linearizable read", "get").replace(" of a key", "");
      return {
        label: `${labelOf(what)}, ${client}`,
        ours: { "d-engine": read(load, subject) },
        theirs: { etcd: read(load, etcd) },
        ratios: { [ratio]: advantage(load, subject, etcd) },
      };
    });
  const same = rowsOf("etcd-client", "etcd's client", "etcd's client");
  const own = rowsOf("callers", "client", "our client");
  const rows = [...same, ...own];
  const [many, lone] = [lastRow(same, /^Put/), lastRow(own, /^Put, 1 caller,/)];
  const version = noted(scenarioOf(result, "etcd-client"), /etcd ([\d.]+)/);
  return {
    name: "etcd",
    heading: "How fast is a cluster compared with etcd?",
    answer: [
      `With ${callersOf(many)} that use etcd's own client, three d-engine nodes accept ${figure(many.ours["d-engine"])} puts per second, and three etcd nodes accept ${figure(many.theirs.etcd)}.`,
      `A single caller makes ${figure(lone.ours["d-engine"])} puts per second with our TypeScript client, compared with ${figure(lone.theirs.etcd)} on etcd.`,
      `d-engine ${lossesIn(rows, ratio, "etcd")}.`,
    ],
    corner: "Operations per second",
    rows,
    chart: {
      title: "Operations per second on three nodes (longer is better)",
      panels: rows.filter(({ label }) => label.includes("caller")).map(panelOf),
    },
    method: [
      `etcd ${version} ran with its default settings, and was always called through its own Go client.`,
      "Each row names the client that called d-engine.",
      "Gets are linearizable, and all nodes share one machine, so the figures include no network delay.",
    ],
  };
}

/** Values for the variables in `settings.pml`. */
export type Settings = Readonly<Record<string, number>>;

/** Maps each property of the model to the setting that turns its assertion on. */
export const PROPERTIES = {
  writesSurvive: "WRITES_SURVIVE",
  oneLeaderPerTerm: "ONE_LEADER_PER_TERM",
  onlyRecordedCount: "ONLY_RECORDED_COUNT",
  logsAgree: "LOGS_AGREE",
  copiesAccepted: "COPIES_ACCEPTED",
} as const;

export type Property = keyof typeof PROPERTIES;

/** A change to a check's settings with which Spin must find a violation. */
export interface Variant {
  readonly change: Settings;
  /** @defaultValue `writesSurvive` */
  readonly violates?: Property;
}

/** A set of faults, and the properties that hold in every state that they can lead to. */
export interface Check {
  readonly name: string;
  readonly settings: Settings;
  readonly properties: readonly Property[];
  /** Each `NO_…` switches off a mechanism. Any other change drops an assumption. */
  readonly variants: readonly Variant[];
}

const safety: readonly Property[] = ["writesSurvive", "oneLeaderPerTerm", "onlyRecordedCount"];

/** docs/internals/model.md has a row for each of these. */
export const CHECKS: readonly Check[] = [
  {
    name: "founding",
    settings: { FOUNDING: 1, ENTRIES: 5, WIPES: 1 },
    properties: safety,
    variants: [
      { change: { NO_ASKING_ALL: 1 } },
      { change: { NO_TERM_ADOPTION: 1 }, violates: "oneLeaderPerTerm" },
      { change: { NO_RECORDS_FIRST: 1 } },
      { change: { DEPOSED_LEADER: 1, ENTRIES: 6 } },
    ],
  },
  {
    name: "wiped majority",
    settings: { ENTRIES: 3, WIPES: 2, MAJORITY_LOST: 1, RESTARTS: 1 },
    properties: safety,
    variants: [
      { change: { NO_ASKING_ALL: 1 } },
      { change: { WIPES: 3 } },
      { change: { FOUND_WITHOUT: 1 } },
    ],
  },
  {
    name: "replacement",
    settings: { ENTRIES: 3, WIPES: 1, REPLACEMENTS: 1, CLONES: 1, RESTARTS: 1 },
    properties: safety,
    variants: [
      { change: { NO_INSTANCE_IDS: 1 } },
      { change: { NO_INSTANCE_IDS: 1, WIPES: 0 }, violates: "onlyRecordedCount" },
      { change: { NO_REMOVAL_QUORUM: 1 } },
    ],
  },
  {
    name: "file copy",
    settings: { ENTRIES: 2, COPIES: 1, HOT: 1, CLONES: 1, RESTARTS: 1 },
    properties: safety,
    variants: [
      { change: { NO_ASKING_ALL: 1 } },
      { change: { NO_ASKING_ALL: 1 }, violates: "oneLeaderPerTerm" },
      { change: { NO_TERM_ADOPTION: 1 } },
      { change: { NO_LOG_FLOOR: 1 } },
      { change: { NO_LASTING_MARK: 1 } },
      { change: { NO_CONTENTION_WAIT: 1 } },
      { change: { NO_STARTS: 1 } },
      { change: { OVERRIDES: 1 } },
      { change: { FOUND_WITHOUT: 1 } },
    ],
  },
  {
    name: "two file copies",
    settings: { ENTRIES: 2, COPIES: 2, HOT: 1, CLONES: 1 },
    properties: safety,
    variants: [{ change: { MAJORITY_LOST: 1 } }, { change: { LASTING_CLONES: 1 } }],
  },
  {
    name: "file copy and replacement",
    settings: { ENTRIES: 3, COPIES: 1, HOT: 1, CLONES: 1, REPLACEMENTS: 1 },
    properties: safety,
    variants: [{ change: { NO_CONFIGURATION_CHECK: 1 } }, { change: { LASTING_CLONES: 1 } }],
  },
  {
    name: "rolling copies",
    settings: { ROLLING: 1, ENTRIES: 2, COPIES: 3 },
    properties: ["writesSurvive", "copiesAccepted"],
    variants: [{ change: { NO_COPY_EXEMPTION: 1 }, violates: "copiesAccepted" }],
  },
  {
    name: "block copy",
    settings: { BLOCK_LEVEL: 1, ENTRIES: 2, COPIES: 1, CLONES: 1, RESTARTS: 2 },
    properties: safety,
    variants: [
      { change: { NO_STARTS: 1 } },
      { change: { NO_LINEAGE: 1 } },
      { change: { ANY_DOWN: 1 } },
      { change: { HOT: 1 } },
    ],
  },
  {
    name: "divergence",
    settings: { BLOCK_LEVEL: 1, ENTRIES: 3, COPIES: 1, HOT: 1, CLONES: 1, ANY_DOWN: 1 },
    properties: ["logsAgree"],
    variants: [
      { change: { NO_MARKERS: 1 }, violates: "logsAgree" },
      { change: { NO_RECHECK: 1 }, violates: "logsAgree" },
    ],
  },
];

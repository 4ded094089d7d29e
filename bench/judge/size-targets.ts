import type { Target } from "./targets.ts";

/** 300 MB. */
const memoryMebibytes = 286;
const subject = "host";
const blocks = { figure: "blockMs", over: "highest", bound: { below: 20 } } as const;

const starts = ["10 GB of 20 KB values", "10,000,000 small keys"].flatMap((what): Target[] => {
  const of = { scenario: "size-start", what, subject } as const;
  return [
    {
      row: `MiB of the host with ${what}`,
      ...of,
      figure: "peakMebibytes",
      bound: { below: memoryMebibytes },
    },
    {
      row: "its start or takeover, ms over an empty store",
      ...of,
      figure: "overEmptyMs",
      bound: { below: 500 },
    },
    { row: "its longest block in ms while it is filled", ...of, ...blocks },
  ];
});

const cached = ["host", "guest"].flatMap((role) =>
  ["put", "get", "withLock", "job"].map(
    (operation): Target => ({
      row: `a ${role}'s ${operation} within the cache, to the baseline`,
      scenario: "size-cached",
      what: `${role}: ${operation}, 50 callers`,
      subject: "this build",
      to: "baseline",
      figure: "perSecond",
      bound: { atLeast: operation === "job" ? 0.95 : 0.9 },
    }),
  ),
);

const random = ["get", "put"].flatMap((operation): Target[] => {
  const what = `random ${operation}, 64 callers`;
  const of = { scenario: "size-random", what, subject: "guest" } as const;
  return [
    {
      row: `a guest's random ${operation} beyond the cache, to etcd`,
      ...of,
      to: "etcd",
      figure: "perSecond",
      bound: { atLeast: 1 },
    },
    { row: "the host's longest block in ms meanwhile", ...of, ...blocks },
  ];
});

const written = ["jobs of 2 KB", "small keys in order"].map(
  (what): Target => ({
    row: `bytes written per byte of ${what}`,
    scenario: "size-writes",
    what,
    subject,
    figure: "writtenPerByte",
    bound: { below: 3 },
  }),
);

const deleted = { scenario: "size-delete", what: "every tenth key is left", subject } as const;

/** The targets for data on disk, with the default cache. */
export const SIZE_TARGETS: readonly Target[] = [
  ...starts,
  ...cached,
  ...random,
  ...written,
  {
    row: "the directory after deleting nine tenths, to what is left",
    ...deleted,
    figure: "directoryPerByte",
    bound: { below: 3 },
  },
  { row: "the host's longest block in ms meanwhile", ...deleted, ...blocks },
];

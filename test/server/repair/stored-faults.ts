import { mkdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { type LogId, type LogIndex, nodeId } from "../../../src/base/ids.ts";
import type { Remedy } from "../../../src/member/server/repair/repair-report.ts";
import type { Payload } from "../../../src/raft/entry.ts";
import type { MembershipConfiguration } from "../../../src/raft/membership/configuration.ts";
import type { SnapshotRecord } from "../../../src/raft/ports/state-machine.ts";
import {
  entryOf,
  hardStateOf,
  LogSession,
  type SessionWrite,
  testIdentity,
} from "../../../src/store/storage/testing/log-session.ts";
import { encodeConfigurationRecord } from "../../../src/wire/codec/configuration-record.ts";
import { SnapshotDecoder } from "../../../src/wire/codec/snapshot-decoder.ts";
import { encodeSnapshotMeta } from "../../../src/wire/codec/snapshot-meta.ts";
import { encodeSnapshotRecords } from "../../../src/wire/codec/snapshot-records.ts";
import { openStorage } from "./offline-node.ts";
import { SAMPLE_KEYS } from "./sample-directories.ts";
import {
  type BatchPlace,
  batchesIn,
  batchWith,
  editBatch,
  editJson,
  FIELD,
  filesIn,
  write,
  writeChecked,
  writeSnapshot,
} from "./stored-files.ts";

/** A way to corrupt a directory without breaking any checksum. */
export interface StoredFault {
  readonly name: string;
  /** @defaultValue "plain" */
  readonly sample?: "plain" | "withSnapshots";
  /** Corrupts the directory and returns the damaged batch or file path. */
  readonly cause: (dataDir: string) => BatchPlace | string | Promise<BatchPlace | string>;
  readonly what: RegExp;
  readonly remedy: Remedy;
  /** The number of keys that survive the remedy. @defaultValue all */
  readonly keys?: number;
  /** "none" if the node starts despite the damage. */
  readonly start?: "none";
}

/** Appends a batch with the real log writer, which does no validation, and returns its location. */
export async function append(
  dataDir: string,
  make: (last: LogId) => SessionWrite,
): Promise<BatchPlace> {
  const session = new LogSession(await openStorage(dataDir));
  await session.persist(make(session.log.recovered.last));
  await session.opened.close();
  return batchesIn(dataDir)
    .filter(({ file, offset }) => readFileSync(file)[offset + FIELD.kind] === 2)
    .at(-1)!;
}

export function appendEntry(payload: Payload, { isCommitted }: { isCommitted: boolean }) {
  return (dataDir: string) =>
    append(dataDir, ({ index, term }) => ({
      entries: [entryOf(index + 1, term, payload)],
      commitIndex: (isCommitted ? index + 1 : index) as LogIndex,
    }));
}

/** Rewrites the latest snapshot with a valid checksum, renaming it if `name` is given. */
export function editSnapshot(
  dataDir: string,
  edit: { records?: (records: SnapshotRecord[]) => SnapshotRecord[]; name?: object; head?: object },
): string {
  const old = filesIn(dataDir, ".pb").at(-1)!;
  const decoder = new SnapshotDecoder();
  const records = [...decoder.push(readFileSync(old))];
  const meta = decoder.end();
  const { term, index } = { ...meta.lastIncluded, ...edit.name };
  const digits = (value: number) => String(value).padStart(16, "0");
  const file = join(dataDir, "snapshots", `snapshot-${digits(term)}-${digits(index)}.pb`);
  const head = encodeSnapshotMeta({
    ...meta,
    lastIncluded: { ...meta.lastIncluded, ...edit.head },
  });
  for (const path of [old, `${old}.sha256`]) rmSync(path);
  writeSnapshot(
    file,
    Buffer.concat([head, encodeSnapshotRecords(edit.records?.(records) ?? records)]),
  );
  return file;
}

export const command = (...bytes: number[]): Payload => ({
  kind: "command",
  command: Uint8Array.from(bytes),
});
const noop: Payload = { kind: "noop" };
const removeStranger: Payload = {
  kind: "config",
  change: { kind: "removeNode", nodeId: nodeId(7) },
};

const editPut = (key: number, edit: (batch: Buffer) => unknown) => (dataDir: string) =>
  editBatch(batchWith(dataDir, `value-${key}.`), edit);
const setField = (at: number, value: bigint) => (batch: Buffer) =>
  batch.writeBigUInt64LE(value, at);
const editSegment = (at: number, value: bigint) => (dataDir: string) =>
  editBatch({ file: filesIn(dataDir, ".log")[1]!, offset: 0 }, setField(at, value));

const withMembers = (fields: Partial<MembershipConfiguration>) => (dataDir: string) => {
  const value = encodeConfigurationRecord({ ...testIdentity.bootstrap, ...fields });
  return editSnapshot(dataDir, { records: ([first, ...rest]) => [{ ...first!, value }, ...rest] });
};

const atPath = (name: string, change: (path: string) => unknown) => (dataDir: string) => {
  change(join(dataDir, name));
  return join(dataDir, name);
};
const withIdentity = (fields: object) => atPath("identity.json", (path) => editJson(path, fields));
const withExchange = (fields: object) =>
  atPath("exchange.json", (path) => editJson(path, fields, {}));

function toDirectory(path: string): string {
  rmSync(path, { force: true });
  mkdirSync(path);
  return path;
}

function toFile(path: string): void {
  rmSync(path, { force: true, recursive: true });
  write(path, "");
}

const all = SAMPLE_KEYS;

export const LOG_FAULTS: readonly StoredFault[] = [
  {
    name: "terms that decrease within a batch",
    what: /of term 2 follows an entry of term 3/,
    remedy: "goBack",
    cause: (dataDir) =>
      append(dataDir, ({ index }) => ({
        entries: [entryOf(index + 1, 3, noop), entryOf(index + 2, 2, noop)],
      })),
  },
  {
    name: "terms that decrease between batches",
    what: /of term 1 follows an entry of term 2/,
    remedy: "goBack",
    keys: 19,
    cause: editPut(20, (batch) => {
      for (const at of [FIELD.runTerm, FIELD.runPreviousTerm]) setField(at, 1n)(batch);
    }),
  },
  {
    name: "terms that decrease between segments",
    what: /begins at index and term \(\d+, 0\)/,
    remedy: "goBack",
    cause: editSegment(FIELD.segmentTerm, 0n),
  },
  {
    name: "a term below that of the snapshot that replaced the log",
    what: /of term 2 follows an entry of term 5/,
    remedy: "goBack",
    sample: "withSnapshots",
    cause: (dataDir) => {
      const position = { index: 90, term: 5 };
      editSnapshot(dataDir, { name: position, head: position });
      return append(dataDir, () => ({ entries: [entryOf(91, 2, noop)] }));
    },
    keys: 16,
  },
  {
    name: "an entry written after a different predecessor",
    what: /after an entry of term 1, but follows one of term 2/,
    remedy: "goBack",
    keys: 19,
    cause: editPut(20, setField(FIELD.runPreviousTerm, 1n)),
  },
  {
    name: "an overwritten committed entry",
    what: /is overwritten, but entries up to \d+ were committed/,
    remedy: "goBack",
    keys: all - 1,
    cause: (dataDir) =>
      append(dataDir, ({ index }) => ({
        entries: [entryOf(index, 3, noop), entryOf(index + 1, 3, noop)],
      })),
  },
  {
    name: "a reset that discards committed entries",
    what: /reset to entry 0/,
    remedy: "goBack",
    cause: (dataDir) => append(dataDir, () => ({ reset: testIdentity.bootstrap.logId })),
  },
  {
    name: "a current term that decreases",
    what: /current term goes down from 2 to 1/,
    remedy: "goBack",
    cause: (dataDir) => append(dataDir, () => ({ hardState: hardStateOf(1, 1) })),
  },
  {
    name: "a current term that decreases between segments",
    what: /current term goes down from \d to 0/,
    remedy: "goBack",
    cause: editSegment(FIELD.segmentCurrentTerm, 0n),
  },
  {
    name: "a current term too large to increment",
    what: /current term \d+ is out of range/,
    remedy: "goBack",
    cause: (dataDir) =>
      append(dataDir, () => ({ hardState: hardStateOf(Number.MAX_SAFE_INTEGER) })),
  },
  {
    name: "an election timeout that is not a number",
    what: /election timeout of NaN ms/,
    remedy: "goBack",
    cause: (dataDir) =>
      append(dataDir, () => ({
        hardState: { ...hardStateOf(2, 1), minElectionTimeoutMs: Number.NaN },
      })),
  },
  {
    name: "a sequence number that is too high",
    what: /is not valid, but batch 99/,
    remedy: "goBack",
    keys: 23,
    cause: editPut(23, setField(FIELD.sequence, 99n)),
  },
  {
    name: "an entry with index 0",
    what: /entry 0 of term 2 is out of range/,
    remedy: "goBack",
    keys: 19,
    cause: editPut(20, setField(FIELD.runFirst, 0n)),
  },
  {
    name: "an entry whose index differs from its batch header",
    what: /expected entry \d+ of term 2, found entry 99/,
    remedy: "goBack",
    keys: 19,
    cause: editPut(20, (batch) => batch.writeUInt8(99, FIELD.entry + 1)),
  },
  {
    name: "an entry whose term differs from its batch header",
    what: /found entry \d+ of term 1/,
    remedy: "goBack",
    keys: 19,
    cause: editPut(20, (batch) => batch.writeUInt8(1, FIELD.entry + 3)),
  },
  {
    name: "an entry that is longer than its batch",
    what: /length of entry \d+ does not fit/,
    remedy: "goBack",
    keys: 19,
    cause: editPut(20, (batch) => batch.writeUInt32LE(300, FIELD.entryLength)),
  },
  {
    name: "an entry count too large for its batch",
    what: /records do not add up/,
    remedy: "goBack",
    keys: 19,
    cause: editPut(20, (batch) => batch.writeUInt32LE(2 ** 31, FIELD.runCount)),
  },
  {
    name: "an entry that cannot be decoded",
    what: /entry \d+ cannot be decoded/,
    remedy: "goBack",
    keys: 19,
    cause: editPut(20, (batch) => batch.writeUInt8(0xff, FIELD.entry)),
  },
  {
    name: "an undecodable entry that a snapshot covers",
    what: /cannot be decoded/,
    remedy: "mend",
    sample: "withSnapshots",
    start: "none",
    cause: editPut(12, (batch) => batch.writeUInt8(0xff, FIELD.entry)),
  },
];

export const ENTRY_FAULTS: readonly StoredFault[] = [true, false].flatMap((isCommitted) =>
  [
    {
      name: "command that cannot be applied",
      payload: command(0x0a, 0x7f),
      what: /cannot be decoded/,
    },
    {
      name: "malformed system command",
      payload: command(0xa2, 0x06, 0x7f),
      what: /malformed system command/,
    },
    {
      name: "impossible membership change",
      payload: removeStranger,
      what: /node 7 is not a member/,
    },
  ].map(({ name, payload, what }) => ({
    name: `${isCommitted ? "a committed" : "an uncommitted"} ${name}`,
    cause: appendEntry(payload, { isCommitted }),
    what,
    remedy: "goBack" as const,
  })),
);

export const SNAPSHOT_FAULTS: readonly StoredFault[] = (
  [
    {
      name: "a snapshot that lacks a record",
      what: /cannot be loaded: .*with no end marker/,
      remedy: "mend",
      cause: (dataDir) => editSnapshot(dataDir, { records: (records) => records.slice(0, -1) }),
    },
    {
      name: "a snapshot whose header disagrees with its name",
      what: /does not match its name/,
      remedy: "mend",
      cause: (dataDir) => editSnapshot(dataDir, { head: { index: 3 } }),
    },
    {
      name: "a snapshot named after an entry beyond the log",
      what: /does not match its name/,
      remedy: "goBack",
      cause: (dataDir) => editSnapshot(dataDir, { name: { index: 90 } }),
    },
    {
      name: "a snapshot without a voter",
      what: /its configuration has no voters/,
      remedy: "mend",
      cause: withMembers({ members: [{ id: nodeId(1), address: "a:1", status: "readOnly" }] }),
    },
    {
      name: "a snapshot whose membership is from a later entry",
      what: /configuration is from entry 90/,
      remedy: "mend",
      cause: withMembers({ logId: { index: 90, term: 2 } as LogId }),
    },
    {
      name: "a snapshot that contradicts a committed entry",
      what: /was committed with term 2, but a snapshot ends with entry \d+ of term 3/,
      remedy: "goBack",
      cause: (dataDir) => {
        editSnapshot(dataDir, { name: { term: 3 }, head: { term: 3 } });
        return batchWith(dataDir, "value-16.");
      },
    },
    {
      name: "a directory in place of a snapshot",
      what: /a directory, not a file/,
      remedy: "mend",
      cause: (dataDir) => toDirectory(filesIn(dataDir, ".pb").at(-1)!),
    },
    {
      name: "a directory in place of a checksum file",
      what: /a directory, not a file/,
      remedy: "mend",
      cause: (dataDir) => toDirectory(`${filesIn(dataDir, ".pb").at(-1)}.sha256`),
    },
    {
      name: "a directory in place of an unfinished snapshot",
      what: /a directory, not a file/,
      remedy: "mend",
      cause: atPath("snapshots/snapshot-1.tmp", toDirectory),
    },
    {
      name: "a file in place of the snapshot directory",
      what: /a file, not a directory/,
      remedy: "mend",
      cause: atPath("snapshots", toFile),
    },
  ] satisfies StoredFault[]
).map((fault) => ({ ...fault, sample: "withSnapshots" }));

export const FILE_FAULTS: readonly StoredFault[] = [
  {
    name: "an identity that is not JSON",
    what: /not valid JSON/,
    remedy: "goBack",
    cause: atPath("identity.json", (path) => writeChecked(path, "nodeId")),
  },
  {
    name: "an identity without members",
    what: /'bootstrap' is not valid/,
    remedy: "goBack",
    cause: withIdentity({ bootstrap: undefined }),
  },
  {
    name: "an identity whose node is not a member",
    what: /'nodeId' is not valid/,
    remedy: "goBack",
    cause: withIdentity({ nodeId: 2 }),
  },
  {
    name: "an identity with a short instance id",
    what: /'instanceId' is not valid/,
    remedy: "goBack",
    cause: withIdentity({ instanceId: "ab" }),
  },
  {
    name: "a directory in place of the identity",
    what: /a directory, not a file/,
    remedy: "goBack",
    cause: atPath("identity.json", toDirectory),
  },
  {
    name: "a directory in place of the .starts file",
    what: /a directory, not a file/,
    remedy: "mend",
    cause: atPath(".starts", toDirectory),
  },
  {
    name: "an exchange.json with a wrong checksum",
    what: /not a checksum/,
    remedy: "mend",
    cause: atPath("exchange.json", toFile),
  },
  {
    name: "an exchange.json that reaches outside the directory",
    what: /not a list of files/,
    remedy: "mend",
    cause: withExchange({ away: [], take: ["../x"], keptIn: "" }),
  },
  {
    name: "an exchange.json that lists a missing file",
    what: /lists prepared\/identity.json, which is missing/,
    remedy: "mend",
    cause: withExchange({ away: ["identity.json"], take: ["identity.json"], keptIn: "damaged-1" }),
  },
  {
    name: "a damaged exchange.json with files left to move",
    what: /not a checksum/,
    remedy: "goBack",
    cause: (dataDir) => {
      write(join(dataDir, "prepared/log/0000000000000001.log"), "the only copy");
      return atPath("exchange.json", toFile)(dataDir);
    },
  },
  {
    name: "a directory in place of exchange.json",
    what: /a directory, not a file/,
    remedy: "mend",
    cause: atPath("exchange.json", toDirectory),
  },
  {
    name: "a file in place of prepared/",
    what: /a file, not a directory/,
    remedy: "mend",
    cause: atPath("prepared", toFile),
  },
  {
    name: "a directory in place of a temporary log file",
    what: /a directory, not a file/,
    remedy: "mend",
    cause: atPath("log/prepare.tmp", toDirectory),
  },
  {
    name: "a directory in place of a segment",
    what: /a directory, not a file/,
    remedy: "goBack",
    keys: 8,
    cause: (dataDir) => toDirectory(filesIn(dataDir, ".log")[1]!),
  },
  {
    name: "a file in place of the log directory",
    what: /a file, not a directory/,
    remedy: "goBack",
    sample: "withSnapshots",
    keys: 16,
    cause: atPath("log", toFile),
  },
  {
    name: "a missing log directory",
    what: /it is missing/,
    remedy: "nothingLeft",
    keys: 0,
    cause: atPath("log", (path) => rmSync(path, { recursive: true })),
  },
];

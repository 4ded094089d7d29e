import type {
  CompactAnswer,
  ContentsEntry,
  DirectoryPart,
  SizeEntry,
  SpaceAnswer,
} from "../space-api-types.ts";
import { ApiError, call } from "./api.ts";
import { keyLabel } from "./bytes.ts";
import { confirmed } from "./confirm.ts";
import { button, element, table, update } from "./element.ts";
import { nameLabel } from "./escapes.ts";
import { bytes, count, counted } from "./format.ts";
import { breadcrumbs, folderOf, keyOfParam, keyParam } from "./key-links.ts";
import type { Page, View } from "./page.ts";
import { pollingView } from "./polling.ts";
import { hrefOf } from "./route.ts";

const PARTS: readonly (readonly [DirectoryPart, string, string])[] = [
  [
    "liveBytes",
    "Live data",
    "The current keys and values, including jobs. Only deleting them frees it.",
  ],
  [
    "historyBytes",
    "History",
    "Overwritten and deleted values, kept for watches and reads of the past.",
  ],
  ["logBytes", "Log", "Earlier writes, and room that is prepared for the next ones."],
  ["snapshotBytes", "Snapshots", "Older copies of the data, and a few bytes for each key."],
  ["spareBytes", "Spare files", "Old log files that wait to be reused."],
  ["otherBytes", "Other", "Locks, the node's identity and the folders themselves."],
];

const KEPT_FOR = {
  member: "a member that has not caught up",
  backup: "the backup",
  setting: "the setting log_tail_bytes",
} as const;

/** Each answer visits every key, so the page waits this many times as long as the last one took. */
const restFactor = 30;
const restMsMax = 60_000;

/** Shows what takes up the data directory, and the largest prefixes and queues. */
export function storageView(page: Page): View {
  const prefix = keyOfParam(page.route.params, "prefix");
  let answer: SpaceAnswer | undefined;
  let dueMs = 0;
  let isCompacting = false;
  const compact = async (): Promise<void> => {
    const text =
      "This deletes the history, older snapshots and spare files. Current keys stay, and programs keep running. A watch that is behind has to start over.";
    if (!(await confirmed({ title: "Compact the store?", text, action: "Compact" }))) return;
    isCompacting = true;
    view.reload();
    try {
      const { bytesBefore, bytesAfter, logKeptFor } = await call<CompactAnswer>("compact");
      const kept = logKeptFor === undefined ? "" : ` Some log stays for ${KEPT_FOR[logKeptFor]}.`;
      page.say(
        `The directory took ${bytes(bytesBefore)}, and now takes ${bytes(bytesAfter)}.${kept}`,
      );
    } finally {
      isCompacting = false;
      dueMs = 0;
      view.reload();
    }
  };
  const view = pollingView(page, async (root) => {
    const sinceMs = performance.now();
    if (answer === undefined || sinceMs >= dueMs) {
      answer = await readSpace(prefix);
      dueMs = sinceMs + Math.min(restMsMax, restFactor * (performance.now() - sinceMs));
    }
    const action = button(isCompacting ? "Compacting …" : "Compact…", () => page.attempt(compact));
    action.disabled = isCompacting;
    const totals = prefix === "" ? totalsOf(answer, page.session.level === "full" && action) : [];
    update(root, element("div", { class: "storage" }, ...totals, ...contentsOf(answer, prefix)));
  });
  return view;
}

/** A user who may not read all keys with the prefix still gets the totals. */
async function readSpace(prefix: string): Promise<SpaceAnswer> {
  try {
    return await call<SpaceAnswer>("space", { prefix });
  } catch (error) {
    if (!(error instanceof ApiError) || error.code !== "PERMISSION_DENIED") throw error;
    return await call<SpaceAnswer>("space", { totalsOnly: true });
  }
}

function totalsOf(answer: SpaceAnswer, action: HTMLElement | false): HTMLElement[] {
  const { directory, usage } = answer;
  if (directory === null) return [quotaOf(answer)];
  const segments = PARTS.map(([part]) => {
    const share = Math.round((1_000 * directory[part]) / directory.totalBytes);
    // The page may not use inline styles, and a table cell takes its width from an attribute.
    return share > 0 && element("td", { class: part, width: `${share / 10}%` });
  });
  const parts = PARTS.map(([part, name, what]) =>
    element(
      "li",
      {},
      element("span", { class: `swatch ${part}` }),
      element("b", {}, name),
      element("span", { class: "size" }, bytes(directory[part])),
      element("span", { class: "note" }, what),
    ),
  );
  const { reclaimableBytes: gain, totalBytes } = directory;
  const free =
    usage.diskFreeBytes === undefined ? "" : `Its disk has ${bytes(usage.diskFreeBytes)} free. `;
  const advice =
    gain < 2 ** 20
      ? "Compacting would free little."
      : `Compacting would free about ${bytes(gain)}.`;
  const section = element(
    "section",
    {},
    element("h2", {}, `The data directory takes ${bytes(totalBytes)}`),
    element(
      "table",
      { class: "split", "aria-hidden": "true" },
      element("tbody", {}, element("tr", {}, ...segments)),
    ),
    element("ul", { class: "parts" }, ...parts),
    element("div", { class: "actions" }, element("p", {}, free + advice), action),
  );
  return [section, quotaOf(answer)];
}

function quotaOf({ usage }: SpaceAnswer): HTMLElement {
  const { usedBytes, quotaBytes, limitedBy, level, alarm } = usage;
  const percent = Math.round((100 * usedBytes) / quotaBytes);
  const isDisk = limitedBy === "disk";
  const advice = isDisk
    ? "free disk space, or delete keys and compact"
    : "delete keys, or raise store_bytes_max";
  const state = {
    ample: "",
    scarce: `It is nearly full: ${advice}.`,
    full: `It is full, and rejects writes that add data: ${advice}.`,
  }[level];
  const limit = { disk: " that fit on the disk", quota: "", memory: " in memory" }[limitedBy];
  return element(
    "section",
    {},
    element("h2", {}, `The store uses ${percent}% of its ${isDisk ? "disk space" : "quota"}`),
    element(
      "p",
      { class: "note" },
      `The data takes about ${bytes(usedBytes)} of ${bytes(quotaBytes)}${limit}.`,
    ),
    state !== "" && element("p", { class: "error" }, state),
    alarm !== undefined &&
      element(
        "p",
        { class: "error" },
        `The alarm ${alarm} is raised; "etcdctl alarm disarm" ends it.`,
      ),
  );
}

function contentsOf({ contents }: SpaceAnswer, prefix: string): HTMLElement[] {
  const linkTo = (to: string, label: string) =>
    element("a", { href: hrefOf(["storage"], keyParam("prefix", to)) }, label);
  const path = prefix !== "" && breadcrumbs(prefix, /[^/:]*[/:]|[^/:]+/g, linkTo);
  if (contents === null) {
    const text = "You may not read all of these keys, so their names are not shown.";
    return [element("section", {}, path, element("p", { class: "note" }, text))];
  }
  const title = `Live data by prefix: ${bytes(contents.bytes)} in ${counted(contents.keys, "key")}`;
  const browse = element(
    "a",
    { href: hrefOf(["keys"], keyParam("prefix", prefix)) },
    "Browse these keys",
  );
  const rows = prefixRows(contents, linkTo);
  const prefixes = element(
    "section",
    {},
    path,
    element("h2", {}, title),
    ...(rows.length === 0
      ? []
      : [table(["Prefix", "Size", "Share", "Keys"], rows), element("p", {}, browse)]),
  );
  return contents.queues.length === 0 ? [prefixes] : [prefixes, queuesOf(contents)];
}

function prefixRows(
  contents: ContentsEntry,
  linkTo: (prefix: string, label: string) => HTMLElement,
): HTMLElement[] {
  const rows = contents.prefixes.map(({ prefix: key, ...size }) => {
    const ofKey = hrefOf(["keys"], {
      ...keyParam("prefix", folderOf(key)),
      ...keyParam("key", key),
    });
    const link =
      size.keys === 1 ? element("a", { href: ofKey }, keyLabel(key)) : linkTo(key, keyLabel(key));
    return sizeRow(key, link, size, contents, ["keys", size.keys]);
  });
  const { rest } = contents;
  return rest.keys === 0
    ? rows
    : [...rows, sizeRow("", "All other keys", rest, contents, ["keys", rest.keys])];
}

function queuesOf(contents: ContentsEntry): HTMLElement {
  const rows = contents.queues.map((queue) => {
    const { kind, name, finishedJobs } = queue;
    const href = hrefOf([kind === "bullmq" ? "bullmq" : "queues", name]);
    const label = element(
      "span",
      {},
      element("a", { href }, nameLabel(name)),
      kind === "bullmq" && " (BullMQ)",
    );
    return sizeRow(`${kind}/${name}`, label, queue, contents, ["finished jobs", finishedJobs]);
  });
  return element(
    "section",
    {},
    element("h2", {}, "Live data by queue"),
    table(["Queue", "Size", "Share", "Finished jobs"], rows),
    element(
      "p",
      { class: "note" },
      "A finished job keeps its data and its result until it is removed.",
    ),
  );
}

function sizeRow(
  id: string,
  name: HTMLElement | string,
  size: SizeEntry,
  whole: SizeEntry,
  [label, number]: readonly [string, number],
): HTMLElement {
  const share = element("progress", {
    max: String(whole.bytes),
    value: String(size.bytes),
    "aria-hidden": "true",
  });
  return element(
    "tr",
    { "data-key": id },
    element("td", { class: "name" }, name),
    element("td", { class: "number" }, bytes(size.bytes)),
    element("td", { class: "number" }, share, ` ${Math.round((100 * size.bytes) / whole.bytes)}%`),
    element("td", { class: "number", "data-label": label }, count(number)),
  );
}

/** The marks that may follow the language in an opening fence. */
export const MARKS = {
  run: "is run; a `text` block right after it is its expected output",
  example: "is checked but not run, because it needs other machines or never exits",
  save: "is saved under the file name that follows, for use by continued blocks",
} as const;

export type Mark = keyof typeof MARKS;

/** Languages whose blocks require a mark. */
const programs: ReadonlySet<string> = new Set(["ts", "js", "sh"]);
/** Languages whose blocks are checked without a mark. */
const data: ReadonlySet<string> = new Set(["toml", "json", "yaml"]);

/** A code block in a Markdown page. */
export interface Block {
  readonly page: string;
  /** The 1-based line of the opening fence. */
  readonly line: number;
  readonly language: string;
  readonly mark: Mark | undefined;
  /** The file name of a `save` block. */
  readonly file: string | undefined;
  /** Expects a node on 127.0.0.1:9081. */
  readonly needsServer: boolean;
  /** Runs in the previous block's folder, with its processes still running. */
  readonly continued: boolean;
  readonly code: string;
  /** The expected output, taken from the next block if that is a `text` block. */
  readonly prints: string | undefined;
}

interface Fence {
  readonly info: string;
  readonly line: number;
  readonly code: string;
}

/**
 * Returns a page's runnable or checkable blocks, in order.
 *
 * @throws Error with the page, line and a hint, if a block has a missing or invalid mark
 */
export function blocksOf(page: string, markdown: string): Block[] {
  const indented = /^[ \t]+```/m.exec(markdown);
  if (indented !== null) {
    const line = markdown.slice(0, indented.index).split("\n").length;
    throw new Error(`${page}:${line}: an indented block cannot be checked; remove the indentation`);
  }
  const fences = allFences(markdown);
  return fences.flatMap((fence, number) => {
    const next = fences[number + 1];
    const prints = next?.info === "text" ? next.code : undefined;
    const block = read(page, fence, prints);
    return block === undefined ? [] : [block];
  });
}

function read(page: string, { info, line, code }: Fence, prints: string | undefined) {
  const fail = (problem: string): never => {
    throw new Error(`${page}:${line}: ${problem}; see CONTRIBUTING.md, "Examples"`);
  };
  const [language = "", ...words] = info.split(/\s+/).filter((word) => word !== "");
  if (language === "") return fail("a block without a language; use `text` to skip checks");
  const isProgram = programs.has(language);
  if (!isProgram && !data.has(language)) return undefined;
  const mark = words.shift();
  if (mark === undefined && isProgram) {
    return fail(`write \`${language} run\`, or \`${language} example\` if it cannot run`);
  }
  const known = mark === undefined || (Object.hasOwn(MARKS, mark) && (isProgram || mark !== "run"));
  if (!known) return fail(`unknown mark "${mark}" for ${language}`);
  const file = mark === "save" ? words.shift() : undefined;
  if (mark === "save" && !/^[\w.-]+$/.test(file ?? "")) return fail("save needs a file name");
  const rest = new Set(words);
  const [needsServer, continued] = [rest.delete("server"), rest.delete("continued")];
  if (rest.size > 0) return fail(`unknown option "${[...rest].join(" ")}"`);
  const shown = mark === "run" ? prints : undefined;
  const kept = mark as Mark | undefined;
  return { page, line, language, mark: kept, file, needsServer, continued, code, prints: shown };
}

function allFences(markdown: string): Fence[] {
  return [...markdown.matchAll(/^```([^\n`]*)\n(.*?)^```$/gms)].map((match) => ({
    info: match[1]!.trim(),
    line: markdown.slice(0, match.index).split("\n").length,
    code: match[2]!,
  }));
}

/**
 * A scene is a group of blocks that share a folder, a node and background processes. Scenes are
 * independent of each other.
 */
export type Scene = readonly Block[];

/** Groups the `run` and `save` blocks into scenes (groups that share state). */
export function scenesOf(blocks: readonly Block[]): Scene[] {
  const scenes: Block[][] = [];
  for (const block of blocks.filter(({ mark }) => mark === "run" || mark === "save")) {
    const last = scenes.at(-1);
    if (!block.continued) scenes.push([block]);
    else if (last?.[0]?.page === block.page) last.push(block);
    else throw new Error(`${block.page}:${block.line}: no earlier block on this page to continue`);
  }
  return scenes;
}

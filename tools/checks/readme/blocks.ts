/** What the runner can do with an example; the words of its opening fence, without the language. */
export const MARKS = {
  run: "is run; a `text` block right behind it is what it prints",
  example: "is checked and not run: needs other machines, or does not end",
  save: "is written under the name that follows, for the blocks that go on from it",
} as const;

/** What a whole program or script can be marked with. */
export type Mark = keyof typeof MARKS;

/** Languages whose blocks must say what is to be done with them. */
const programs: ReadonlySet<string> = new Set(["ts", "js", "sh"]);
/** Languages whose blocks are checked without a mark. */
const data: ReadonlySet<string> = new Set(["toml", "json", "yaml"]);

/** One example of a Markdown page. */
export interface Block {
  readonly page: string;
  /** Line of its opening fence, from 1. */
  readonly line: number;
  readonly language: string;
  readonly mark: Mark | undefined;
  /** Where a `save` block goes. */
  readonly file: string | undefined;
  /** Expects a node on 127.0.0.1:9081. */
  readonly needsServer: boolean;
  /** Goes on in the folder of the block before it, with what runs there. */
  readonly continued: boolean;
  readonly code: string;
  /** The next block, when it is a `text` one: what the example prints. */
  readonly prints: string | undefined;
}

interface Fence {
  readonly info: string;
  readonly line: number;
  readonly code: string;
}

/**
 * The blocks of a page that are run or checked, in order.
 *
 * @throws Error that names the page, the line and what to write, for a block that does not say
 *   what is to be done with it
 */
export function blocksOf(page: string, markdown: string): Block[] {
  const indented = /^[ \t]+```/m.exec(markdown);
  if (indented !== null) {
    const line = markdown.slice(0, indented.index).split("\n").length;
    throw new Error(`${page}:${line}: an indented block is not found; let it begin at the margin`);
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
    throw new Error(`${page}:${line}: ${problem}; CONTRIBUTING.md, "Examples", has the marks`);
  };
  const [language = "", ...words] = info.split(/\s+/).filter((word) => word !== "");
  if (language === "") return fail("a block without a language; `text` is not looked at");
  const isProgram = programs.has(language);
  if (!isProgram && !data.has(language)) return undefined;
  const mark = words.shift();
  if (mark === undefined && isProgram) {
    return fail(`write \`${language} run\`, or \`${language} example\` where that cannot be`);
  }
  const known = mark === undefined || (Object.hasOwn(MARKS, mark) && (isProgram || mark !== "run"));
  if (!known) return fail(`there is no mark "${mark}" for ${language}`);
  const file = mark === "save" ? words.shift() : undefined;
  if (mark === "save" && !/^[\w.-]+$/.test(file ?? "")) return fail("save needs a file name");
  const rest = new Set(words);
  const [needsServer, continued] = [rest.delete("server"), rest.delete("continued")];
  if (rest.size > 0) return fail(`nobody knows "${[...rest].join(" ")}"`);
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

/** Blocks that share a folder, a node and what they have started; scenes know nothing of each other. */
export type Scene = readonly Block[];

/** Divides the blocks of a page that are run, or saved for those, into scenes. */
export function scenesOf(blocks: readonly Block[]): Scene[] {
  const scenes: Block[][] = [];
  for (const block of blocks.filter(({ mark }) => mark === "run" || mark === "save")) {
    const last = scenes.at(-1);
    if (!block.continued) scenes.push([block]);
    else if (last?.[0]?.page === block.page) last.push(block);
    else throw new Error(`${block.page}:${block.line}: nothing is there to be continued`);
  }
  return scenes;
}

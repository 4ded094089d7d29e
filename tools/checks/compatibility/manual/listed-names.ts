/** Reads the names that the reference pages of a manual list. Each name is one line of text. */
import type { Files } from "./released-manual.ts";

const found = (text: string, pattern: RegExp): string[] =>
  [...text.matchAll(pattern)].map(([, group = ""]) => group);

/** Splits a page at its headings. `anchor` is the one that GitHub gives to a heading. */
function sectionsOf(page: string): { title: string; anchor: string; text: string }[] {
  const counts = new Map<string, number>();
  return page.split(/^(?=#{1,4} )/m).map((text) => {
    const title = /^#+ (.*)/.exec(text)?.[1] ?? "";
    const slug = title
      .toLowerCase()
      .replace(/[^\w -]/g, "")
      .replaceAll(" ", "-");
    const count = counts.get(slug) ?? 0;
    counts.set(slug, count + 1);
    return { title, anchor: count === 0 ? slug : `${slug}-${count}`, text };
  });
}

/** Lists exports as `d-engine/jobs Queue`, and their members as `d-engine/jobs Queue.add`. */
export function listApi(files: Files): string[] {
  const pages = [...files].filter(([path]) => path.startsWith("docs/api/"));
  const members = new Map<string, string[]>();
  const parents = new Map<string, string[]>();
  const target = (path: string, link: string) => (link[0] === "#" ? path : "docs/api/") + link;
  for (const [path, page] of pages) {
    let own: string[] = [];
    for (const { title, anchor, text } of sectionsOf(page)) {
      if (text.startsWith("#### ")) own.push(...found(title, /^\w+\.(\w+)$/g));
      if (!text.startsWith("### ")) continue;
      // The list under a function has its parameters.
      const isFunction = new RegExp(`^${title}[(<]`, "m").test(text);
      const shared = found(text, /^Has these members of [^:]*:(.*)/gm).join();
      // A name in capitals is an error code that the description mentions.
      const listed = found(text, /^- `([a-z]\w*)\??`:/gm);
      own = isFunction ? [] : [...listed, ...found(shared, /`(\w+)`/g)];
      members.set(`${path}#${anchor}`, own);
      const bases = found(text, /^(?:Also has the members of|Implements) (.*)/gm).join();
      const links = found(bases, /\[`\w+`\]\((.*?)\)/g).map((link) => target(path, link));
      parents.set(`${path}#${anchor}`, links);
    }
  }
  const membersOf = (place: string): string[] => [
    ...(members.get(place) ?? []),
    ...(parents.get(place) ?? []).flatMap(membersOf),
  ];
  return pages.flatMap(([path, page]) =>
    [...page.matchAll(/^- \*\*`(d-engine.*?)`:\*\*(.*)/gm)].flatMap(([, specifier, row = ""]) =>
      [...row.matchAll(/\[`(\w+)`\]\((.*?)\)/g)].flatMap(([, name, link = ""]) => [
        `${specifier} ${name}`,
        ...membersOf(target(path, link)).map((member) => `${specifier} ${name}.${member}`),
      ]),
    ),
  );
}

/** Lists commands as `command queue show`, with lines such as `command queue show --limit` and `… $VARIABLE`. */
export function listCommands(files: Files): string[] {
  const sections = sectionsOf(files.get("docs/commands.md")!);
  const rowsOf = (text: string) => found(text, /^\| (`-.*)/gm);
  const namesIn = (row: string) => [
    ...found(/^`[^`<[]*/.exec(row)![0], /(--?\w[\w-]*)/g),
    ...found(row, /\(env: (\w+)\)/g).map((variable) => `$${variable}`),
  ];
  return sections.flatMap(({ title, text }) => {
    if (!new RegExp(`^(?:\`|Usage: )d-engine ${title}\\b`, "m").test(text)) return [];
    const takes = found(text, /^(?:Also takes|Takes) (.*)/gm).join();
    const shared = [...takes.matchAll(/\[(.*?)\]\(#(.*?)\)/g)].flatMap(([, label = "", link]) => {
      const rows = rowsOf(sections.find(({ anchor }) => anchor === link)!.text);
      return /^`(.*)`$/.exec(label)?.[1] ?? rows.flatMap(namesIn);
    });
    const names = [
      ...rowsOf(text).flatMap(namesIn),
      ...shared,
      // `etcd serve` is shown with its help text.
      ...found(text, /^ {2}(--[\w-]+)(?: \S+)?$/gm),
    ];
    return [`command ${title}`, ...names.map((name) => `command ${title} ${name}`)];
  });
}

/** Lists settings as `setting backup.to`, with `setting backup.to --backup-to` and `… backupTo`. */
export function listSettings(files: Files): string[] {
  return sectionsOf(files.get("docs/configuration.md")!).flatMap(({ title, text }) => {
    const table = /^`\[(.*)\]`$/.exec(title)?.[1];
    if (table === undefined) return [];
    return [...text.matchAll(/^\| `(\w+)`(?: \(`--(.*?)`\))?/gm)].flatMap(([, key = "", shown]) => {
      const flag = shown ?? key.replaceAll("_", "-");
      const option = flag.replace(/-(.)/g, (_, letter: string) => letter.toUpperCase());
      return ["", ` --${flag}`, ` ${option}`].map((rest) => `setting ${table}.${key}${rest}`);
    });
  });
}

/** Lists metrics as `metric d_engine_role{role}`, and diagnostics channels as `channel d-engine:slow-write`. */
export function listMetrics(files: Files): string[] {
  const page = files.get("docs/metrics.md")!;
  const [table = ""] = found(page, /<!-- table: begin -->(.*)<!-- table: end -->/gs);
  const metrics = found(table, /(?:^\||There are also|`,) `(d_engine_.*?)(?=`)/gm);
  return [
    ...metrics.map((name) => `metric ${name}`),
    ...found(page, /^\| `(d-engine:.*?)`/gm).map((name) => `channel ${name}`),
  ];
}

/** Lists codes as `error NOT_LEADER`, and their wire form as `error NOT_LEADER 4001 FAILED_PRECONDITION`. */
export function listErrors(files: Files): string[] {
  const page = files.get("docs/errors.md")!;
  const wire = [...page.matchAll(/^\| `([A-Z_]+)` \| (\d+) \| ([A-Z_]+) \|$/gm)];
  return [
    ...new Set(found(page, /^\| `([A-Z_]+)` \|/gm)),
    ...wire.map((row) => row.slice(1).join(" ")),
  ].map((name) => `error ${name}`);
}

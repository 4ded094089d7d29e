/**
 * Renders the API reference from TypeDoc's model of the published types. typedoc-plugin-markdown
 * writes twice as much for the same API, and repeats Node's docs for every error class.
 */
import { fileURLToPath } from "node:url";
import { Application, ReflectionKind } from "typedoc";
import { DeclarationWriter } from "./declaration-writer.mjs";

/** @typedef {import("typedoc").DeclarationReflection} Declaration */

/** The title of each page, by the package whose exports it lists. */
const pages = {
  "d-engine": { file: "engines.md", title: "Engines" },
  client: { file: "client.md", title: "Client" },
  coordination: { file: "coordination.md", title: "Coordination" },
  jobs: { file: "jobs.md", title: "Jobs" },
  console: { file: "console.md", title: "Console" },
  adapters: { file: "adapters.md", title: "Adapters" },
  testing: { file: "testing.md", title: "Testing" },
};

const navigation = Object.values(pages)
  .map(({ file, title }) => `[${title}](${file})`)
  .join(" · ");

const groups = [
  { title: "Functions", kind: ReflectionKind.Function },
  { title: "Classes", kind: ReflectionKind.Class },
  { title: "Constants", kind: ReflectionKind.Variable | ReflectionKind.Enum },
  { title: "Types", kind: ReflectionKind.Interface | ReflectionKind.TypeAlias },
];

/**
 * Throws if an export has no doc comment, or a comment links to a name that does not exist.
 * @param {string} notice the first line of each page
 * @returns {Promise<Map<string, string>>} the text of each page by its file name
 */
export async function apiPages(notice) {
  const modules = (await convert()).children ?? [];
  const links = linksOf(modules);
  return new Map(
    Object.values(pages).map(({ file, title }) => {
      const writer = new DeclarationWriter((declaration) =>
        links.get(declaration)?.replace(`${file}#`, "#"),
      );
      const parts = modules
        .filter((module) => fileOf(module) === file)
        .flatMap((module) => moduleText(module, writer));
      const top = [notice, `# API reference: ${title}`, navigation];
      return [file, `${[...top, ...parts].join("\n\n")}\n`];
    }),
  );
}

async function convert() {
  const options = fileURLToPath(new URL("typedoc.json", import.meta.url));
  const app = await Application.bootstrapWithPlugins({ options });
  const project = await app.convert();
  if (project !== undefined) app.validate(project);
  if (project === undefined || app.logger.hasErrors() || app.logger.hasWarnings()) {
    throw new Error("the public API has the problems listed above");
  }
  return project;
}

/** Returns the specifier that users import. @param {Declaration} module */
function specifierOf({ name }) {
  return name.replace(/^@/, "");
}

/** @param {Declaration} module */
function fileOf(module) {
  const [main = "", name = main] = specifierOf(module).split("/");
  const page = pages[/** @type {keyof typeof pages} */ (name)];
  if (page === undefined) throw new Error(`no page is defined for ${module.name}`);
  return page.file;
}

/** @param {Declaration} module */
function exportsOf({ children = [] }) {
  return [...children].sort((one, other) => one.name.localeCompare(other.name, "en"));
}

/** Splits a module's own exports into groups, leaving out deprecated ones. @param {Declaration} module */
function groupsOf(module) {
  const current = exportsOf(module).filter((child) => !child.isDeprecated());
  return groups
    .map(({ title, kind }) => ({ title, members: current.filter((child) => child.kindOf(kind)) }))
    .filter(({ members }) => members.length > 0);
}

/**
 * Maps each listed export to its heading. Headings that differ only in case, such as `queue` and
 * `Queue`, get numbered anchors in the order of the page.
 * @param {readonly Declaration[]} modules
 */
function linksOf(modules) {
  /** @type {Map<import("typedoc").Reflection, string>} */
  const links = new Map();
  const taken = new Set();
  for (const module of modules) {
    for (const member of groupsOf(module).flatMap(({ members }) => members)) {
      const plain = `${fileOf(module)}#${member.name.toLowerCase()}`;
      let link = plain;
      for (let count = 1; taken.has(link); count++) link = `${plain}-${count}`;
      taken.add(link);
      links.set(member, link);
    }
  }
  return links;
}

/** @param {Declaration} module @param {DeclarationWriter} writer */
function moduleText(module, writer) {
  const children = exportsOf(module);
  const deprecated = children.filter((child) => child.isDeprecated());
  const borrowed = children.filter(
    (child) => child.kindOf(ReflectionKind.Reference) && !child.isDeprecated(),
  );
  const grouped = groupsOf(module);
  /** @param {string} title @param {readonly Declaration[]} members */
  const index = (title, members) =>
    members.length === 0 ? [] : [`- **${title}:** ${members.map(writer.linkTo).join(", ")}`];
  return [
    `## Exports of \`${specifierOf(module)}\``,
    ...writer.comment(module.comment),
    [
      ...grouped.flatMap(({ title, members }) => index(title, members)),
      ...index("Also exported here", borrowed),
    ].join("\n"),
    ...grouped.flatMap(({ members }) => members.flatMap((member) => writer.declaration(member))),
    ...(deprecated.length === 0
      ? []
      : [
          "### Deprecated exports",
          "These still work, but are not meant for new code. Your editor shows what to use instead.",
          deprecated.map(({ name }) => `\`${name}\``).join(", "),
        ]),
  ];
}

/**
 * Renders the API reference from TypeDoc's model of the published types. typedoc-plugin-markdown
 * writes twice as much for the same API, and repeats Node's docs for every error class.
 */
import { fileURLToPath } from "node:url";
import { Application, ReflectionKind } from "typedoc";
import { DeclarationWriter } from "./declaration-writer.mjs";
import { LAYOUTS, PAGES } from "./outline.mjs";

/**
 * @typedef {import("typedoc").DeclarationReflection} Declaration
 * @typedef {import("./outline.mjs").Page} Page
 * @typedef {import("./outline.mjs").Section} Section
 */

const navigation = [{ file: "README.md", title: "Overview" }, ...PAGES]
  .map(({ file, title }) => `[${title}](${file})`)
  .join(" · ");

/**
 * Throws if an export has no doc comment, a comment links to a name that does not exist, or the
 * outline does not match the exports.
 * @param {string} notice the first line of each page
 * @returns {Promise<Map<string, string>>} the text of each page by its file name
 */
export async function apiPages(notice) {
  const modules = (await convert()).children ?? [];
  const homeless = modules.find((module) => !PAGES.some((page) => isOn(page, module)));
  if (homeless !== undefined) throw new Error(`outline.mjs has no page for ${homeless.name}`);
  const pages = PAGES.map((page) => new ApiPage(page, modules));
  const links = new Map(pages.flatMap((page) => page.links()));
  return new Map(pages.map((page) => [page.file, `${notice}\n\n${page.text(links)}\n`]));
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

/** Returns the specifier that users import. @param {{ name: string }} module */
const specifierOf = ({ name }) => name.replace(/^@/, "");

/** @param {Page} page @param {Declaration} module */
const isOn = ({ specifier }, module) => specifierOf(module).split("/", 2).join("/") === specifier;

/** @param {string} title */
const anchorOf = (title) => title.toLowerCase().replaceAll(" ", "-").replaceAll(".", "");

/** Returns a module's exports by name, without deprecated ones. @param {Declaration} module */
function exportsOf({ children = [] }) {
  return children
    .filter((child) => !child.isDeprecated())
    .sort((one, other) => one.name.localeCompare(other.name, "en"));
}

/** One page: what users hold, then the types that those mention, then everything else. */
class ApiPage {
  #page;
  #allModules;
  #modules;
  /** The exports that this page describes, as opposed to those that it borrows from another. */
  #own;
  /** The types that the outline does not name. */
  #unlisted;

  /** @param {Page} page @param {readonly Declaration[]} allModules */
  constructor(page, allModules) {
    this.file = page.file;
    this.#page = page;
    this.#allModules = allModules;
    this.#modules = allModules.filter((module) => isOn(page, module));
    this.#own = this.#modules
      .flatMap(exportsOf)
      .filter((child) => !child.kindOf(ReflectionKind.Reference));
    const listed = this.#listed();
    this.#unlisted = this.#own.filter((child) => !listed.includes(child));
    const value = this.#unlisted.find(
      (child) => !child.kindOf(ReflectionKind.Interface | ReflectionKind.TypeAlias),
    );
    if (value !== undefined) throw new Error(`add ${value.name} to a section in outline.mjs`);
    for (const name of Object.keys(LAYOUTS[page.file] ?? {})) this.#find(name);
  }

  /**
   * Maps each export to its heading. Headings that differ only in case, such as `queue` and `Queue`,
   * get numbered anchors in the order of the page.
   * @returns {[import("typedoc").Reflection, string][]}
   */
  links() {
    const taken = new Set();
    return [...this.#listed(), ...this.#unlisted].map((member) => {
      const plain = `${this.file}#${anchorOf(member.name)}`;
      let link = plain;
      for (let count = 1; taken.has(link); count++) link = `${plain}-${count}`;
      taken.add(link);
      return [member, link];
    });
  }

  /** @param {ReadonlyMap<import("typedoc").Reflection, string>} links */
  text(links) {
    const { title, introduction, imports, first, last } = this.#page;
    const writer = new DeclarationWriter(
      (declaration) => links.get(declaration)?.replace(`${this.file}#`, "#"),
      (declaration) => this.#layoutOf(declaration),
    );
    const mentioned = this.#mentionedBy(first, writer);
    const others = this.#unlisted.filter((type) => !mentioned.includes(type));
    const sections = [
      ...first,
      { title: "Options and results", names: mentioned.map(({ name }) => name) },
      ...last,
      { title: "Other types", names: others.map(({ name }) => name) },
    ].filter(({ names }) => names.length > 0);
    const contents = [...sections, { title: "Index", names: [] }].map((section) => {
      const named = first.includes(section) ? section.names.map((name) => this.#find(name)) : [];
      const link = `- [${section.title}](#${anchorOf(section.title)})`;
      return named.length === 0 ? link : `${link}: ${named.map(writer.linkTo).join(", ")}`;
    });
    const index = this.#modules.map(
      (module) =>
        `- **\`${specifierOf(module)}\`:** ${exportsOf(module).map(writer.linkTo).join(", ")}`,
    );
    return [
      `# API reference: ${title}`,
      navigation,
      introduction,
      ...this.#importLine(imports),
      contents.join("\n"),
      ...sections.flatMap((section) => this.#sectionText(section, writer)),
      "## Index",
      index.join("\n"),
    ].join("\n\n");
  }

  /** @param {Section} section @param {DeclarationWriter} writer */
  #sectionText({ title, names, imports = [] }, writer) {
    if (this.#own.some(({ name }) => anchorOf(name) === anchorOf(title))) {
      throw new Error(`outline.mjs: the section "${title}" would take the anchor of an export`);
    }
    return [
      `## ${title}`,
      ...this.#importLine(imports),
      ...names.flatMap((name) => writer.declaration(this.#find(name))),
    ];
  }

  /**
   * Returns the unlisted types that these sections link to, directly or through one another, in the
   * order of their first mention.
   * @param {readonly Section[]} sections @param {DeclarationWriter} writer
   */
  #mentionedBy(sections, writer) {
    const types = new Map(this.#unlisted.map((type) => [writer.urlOf(type), type]));
    const listed = sections.flatMap(({ names }) => names.map((name) => this.#find(name)));
    const reached = new Set(listed);
    // The loop also visits what it adds to the set.
    for (const declaration of reached) {
      const text = writer.declaration(declaration).join("\n");
      for (const [, url] of text.matchAll(/\]\((#[\w-]+)\)/g)) {
        const type = types.get(url);
        if (type !== undefined) reached.add(type);
      }
    }
    return [...reached].slice(listed.length);
  }

  /** @param {readonly string[]} names */
  #importLine(names) {
    const [module] = names.map((name) => this.#find(name.replace(/^type /, "")).parent);
    if (module === undefined) return [];
    return [`\`\`\`ts\nimport { ${names.join(", ")} } from "${specifierOf(module)}";\n\`\`\``];
  }

  /** @param {Declaration} declaration @returns {import("./members.mjs").Layout} */
  #layoutOf({ name }) {
    const { sharesWith, ...layout } = LAYOUTS[this.file]?.[name] ?? {};
    if (sharesWith === undefined) return layout;
    const described = this.#allModules
      .flatMap(exportsOf)
      .filter((child) => !child.kindOf(ReflectionKind.Reference));
    return { ...layout, sharesWith: this.#find(sharesWith, described) };
  }

  #listed() {
    const { first, last } = this.#page;
    return [...first, ...last].flatMap(({ names }) => names.map((name) => this.#find(name)));
  }

  /** @param {string} name @param {readonly Declaration[]} among */
  #find(name, among = this.#own) {
    const found = among.find((child) => child.name === name);
    if (found === undefined) throw new Error(`outline.mjs: ${this.file} has no export ${name}`);
    return found;
  }
}

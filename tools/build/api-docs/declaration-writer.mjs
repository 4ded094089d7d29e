import {
  DeclarationReflection,
  makeRecursiveVisitor,
  ReferenceReflection,
  Reflection,
  ReflectionKind,
  ReflectionType,
} from "typedoc";
import { childrenOf, membersOf, referencesIn } from "./members.mjs";

/**
 * @typedef {import("typedoc").Comment} Comment
 * @typedef {import("typedoc").CommentDisplayPart} Part
 * @typedef {import("typedoc").SignatureReflection} Signature
 * @typedef {import("typedoc").SomeType} Type
 */

/** @type {Readonly<Record<string, string>>} */
const tagLabels = {
  "@defaultValue": "Default:",
  "@returns": "**Returns**",
  "@see": "See",
  "@throws": "**Throws**",
};

/** Writes one export, with its members and doc comments, as paragraphs of Markdown. */
export class DeclarationWriter {
  #layoutOf;

  /**
   * @param {(declaration: Reflection) => string | undefined} urlOf finds an export's heading
   * @param {(declaration: DeclarationReflection) => import("./members.mjs").Layout} layoutOf
   */
  constructor(urlOf, layoutOf) {
    this.urlOf = urlOf;
    this.#layoutOf = layoutOf;
  }

  /** Returns a link to an export, or its bare name if it has no heading. @param {Reflection} target */
  linkTo = (target) => this.#link(`\`${target.name}\``, target);

  /** @param {DeclarationReflection} declaration @returns {string[]} */
  declaration(declaration) {
    const { name, type, signatures = [] } = declaration;
    const isAlias = declaration.kindOf(ReflectionKind.TypeAlias);
    const head = `${isAlias ? "type" : "const"} ${name}${typeParameters(declaration)}`;
    const layout = this.#layoutOf(declaration);
    const { own: members, shared } = membersOf(declaration, layout, this.urlOf);
    const properties = members.filter((member) => member.signatures === undefined);
    const methods = members.filter((member) => member.signatures !== undefined);
    const isObject =
      type === undefined || (type instanceof ReflectionType && childrenOf(declaration).length > 0);
    return [
      `### ${name}`,
      ...(isObject ? [] : [code(`${head}${isAlias ? " =" : ":"} ${typeText(type)}`)]),
      ...this.comment(declaration.comment),
      layout.sharesWith === undefined
        ? this.#bases(layout.isWhole ? [] : (declaration.extendedTypes ?? []))
        : this.#sharedMembers(layout.sharesWith, shared, members.length > 0),
      ...this.#signatures(signatures, name),
      ...(isObject ? [] : [this.#variants(type), ...this.#related([type])]),
      properties.map((property) => this.#property(property)).join("\n"),
      ...methods.flatMap((method) => this.#method(method, name)),
    ].filter((paragraph) => paragraph !== "");
  }

  /** @param {Comment | undefined} comment @returns {string[]} */
  comment(comment) {
    if (comment === undefined) return [];
    const tags = comment.blockTags.map(({ tag, content }) => {
      const text = this.#text(content);
      // TypeDoc turns a bare default value into a code block.
      const shown = tag === "@defaultValue" ? text.replace(/^```ts\n(.*)\n```$/s, "$1") : text;
      return `${tagLabels[tag] ?? ""} ${shown}`.trim();
    });
    return [this.#text(comment.summary), ...tags].filter((paragraph) => paragraph !== "");
  }

  /** Names the base types that have a heading. The members of others are printed. @param {readonly Type[]} types */
  #bases(types) {
    const bases = types
      .filter((base) => referencesIn(base).some(this.urlOf) || base.toString() === "Error")
      .map((base) => this.#linkedType(base));
    return bases.length === 0 ? "" : `Also has the members of ${bases.join(" and ")}.`;
  }

  /** @param {DeclarationReflection} other @param {readonly string[]} shared @param {boolean} hasMore */
  #sharedMembers(other, shared, hasMore) {
    if (shared.length === childrenOf(other).length) {
      return `Implements ${this.linkTo(other)}.${hasMore ? " Only the additions are listed here." : ""}`;
    }
    const names = shared.map((name) => `\`${name.replace(/^\[/, "[Symbol.")}\``);
    return `Has these members of ${this.linkTo(other)}: ${names.join(", ")}.`;
  }

  /** @param {DeclarationReflection} method @param {string} owner */
  #method(method, owner) {
    const { kind, signatures = [], comment } = method;
    const name = method.name.replace(/^\[/, "[Symbol.");
    const isConstructor = kind === ReflectionKind.Constructor;
    return [
      `#### ${isConstructor ? `new ${owner}` : `${owner}.${name}`.replace(".[", "[")}`,
      ...this.comment(comment),
      ...this.#signatures(signatures, isConstructor ? `new ${owner}` : name),
    ];
  }

  /** @param {readonly Signature[]} signatures @param {string} name */
  #signatures(signatures, name) {
    const comments = signatures.map(({ comment }) => this.comment(comment));
    return signatures.flatMap((signature, at) => {
      const { parameters = [], type, parent } = signature;
      // TypeDoc gives an overload without a comment that of the first.
      const isRepeated = at > 0 && String(comments[at]) === String(comments[0]);
      const prefix = parent.flags.isStatic ? "static " : "";
      const options = parameters.flatMap((parameter) => [
        ...(hasComment(parameter) ? [this.#property(parameter)] : []),
        this.#variants(parameter.type),
      ]);
      return [
        code(`${prefix}${name}${signatureText(signature)}`),
        ...(isRepeated ? [] : (comments[at] ?? [])),
        options.filter((line) => line !== "").join("\n"),
        ...this.#related([...parameters.map((parameter) => parameter.type), type]),
      ];
    });
  }

  /** @param {DeclarationReflection | import("typedoc").ParameterReflection} property */
  #property(property) {
    const getter = property instanceof DeclarationReflection ? property.getSignature : undefined;
    const type = getter?.type ?? property.type;
    const callable = type instanceof ReflectionType ? type.declaration.signatures?.[0] : undefined;
    const paragraphs = this.comment(getter?.comment ?? property.comment ?? callable?.comment);
    const head = `- \`${property.name}${property.flags.isOptional ? "?" : ""}\`: ${this.#linkedType(type)}`;
    const text = paragraphs.map((part) =>
      /^(?:```|- )/.test(part) ? `\n\n${part}\n\n` : ` ${part}`,
    );
    const item = `${head}${text.length > 0 ? "." : ""}${text.join("")}`
      .replaceAll("\n\n ", "\n\n")
      .trimEnd();
    return [item, this.#variants(type)]
      .join("\n")
      .trimEnd()
      .replace(/\n(?=.)/g, "\n  ");
  }

  /** Lists the documented fields of the object literals inside a type. @param {Type | undefined} type */
  #variants(type) {
    /** @type {string[]} */
    const items = [];
    type?.visit(
      makeRecursiveVisitor({
        reflection: ({ declaration }) => {
          const fields = declaration.children ?? [];
          items.push(...fields.filter(hasComment).map((field) => this.#property(field)));
        },
      }),
    );
    return [...new Set(items)].join("\n");
  }

  /** Code blocks cannot contain links, so a line below them has those. @param {(Type | undefined)[]} types */
  #related(types) {
    const targets = types.flatMap((type) => referencesIn(type));
    const links = targets.filter((target) => this.urlOf(target)).map(this.linkTo);
    return links.length === 0 ? [] : [`See ${[...new Set(links)].join(", ")}.`];
  }

  /** Links the whole type to the first export that it names. @param {Type | undefined} type */
  #linkedType(type) {
    const text = typeText(type);
    const target = referencesIn(type).find((reference) => this.urlOf(reference));
    return this.#link(text.includes("`") ? `\`\` ${text} \`\`` : `\`${text}\``, target);
  }

  /** @param {readonly Part[]} parts */
  #text(parts) {
    const texts = parts.map((part) =>
      part.kind === "inline-tag"
        ? this.#link(
            `\`${part.text}\``,
            part.target instanceof Reflection ? part.target : undefined,
          )
        : part.text,
    );
    return texts.join("").trim();
  }

  /** A member links to the export that it belongs to. @param {string} text @param {Reflection | undefined} target */
  #link(text, target) {
    let owner = target instanceof ReferenceReflection ? target.getTargetReflectionDeep() : target;
    while (owner !== undefined && this.urlOf(owner) === undefined) owner = owner.parent;
    return owner === undefined ? text : `[${text}](${this.urlOf(owner)})`;
  }
}

const code = (/** @type {string} */ text) => `\`\`\`typescript\n${text}\n\`\`\``;

const hasComment = (/** @type {Reflection} */ reflection) => reflection.hasComment();

/** @param {Type | undefined} type */
function typeText(type) {
  const text = (type?.toString() ?? "unknown").replaceAll("<ArrayBufferLike>", "");
  // TypeDoc spells out this alias, which has dozens of members.
  return text.replace(/"NOT_LEADER"(?: \| "\w+"){20,}/, "EngineErrorCode");
}

/** @param {DeclarationReflection | Signature} owner */
function typeParameters({ typeParameters: list = [] }) {
  return list.length === 0 ? "" : `<${list.map(({ name }) => name).join(", ")}>`;
}

/** @param {Signature} signature */
function signatureText(signature) {
  // `...extra: []` only refuses options.
  const given = (signature.parameters ?? []).filter(({ name }) => name !== "extra");
  const parameters = given.map(({ name, flags, type }) => {
    const shown = name === "__namedParameters" ? "options" : name;
    return `${flags.isRest ? "..." : ""}${shown}${flags.isOptional ? "?" : ""}: ${typeText(type)}`;
  });
  const line = parameters.join(", ");
  const list = line.length > 80 ? `\n  ${parameters.join(",\n  ")},\n` : line;
  return `${typeParameters(signature)}(${list}): ${typeText(signature.type)}`;
}

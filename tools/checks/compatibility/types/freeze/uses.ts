import { CallWriter } from "./calls.ts";
import { compiler, type ts } from "./compiler.ts";
import { isPublic, memberAccess, memberIndex, memberName, typeParametersOf } from "./members.ts";
import type { Release } from "./release.ts";
import type { TypeWriter } from "./type-writer.ts";

/** One use of a name, as code that compiles as long as the name stays compatible. */
export interface Use {
  /** `Lease`, or `Lease.id` for a member. */
  readonly name: string;
  readonly code: string;
}

const { SymbolFlags, SignatureKind, ModifierFlags } = compiler;

/** Writes all uses of an exported name that its release allows. */
export class UseWriter {
  readonly #release: Release;
  readonly #writer: TypeWriter;
  readonly #calls: CallWriter;

  constructor(release: Release, writer: TypeWriter) {
    this.#release = release;
    this.#writer = writer;
    this.#calls = new CallWriter(release, writer);
  }

  /** Calls a function, instantiates a class and uses its static members, or reads a constant. */
  ofValue(symbol: ts.Symbol, name: string, expression: string): Use[] {
    const type = this.#release.checker.getTypeOfSymbol(symbol);
    if (symbol.flags & SymbolFlags.Function) {
      return type
        .getCallSignatures()
        .map((signature) => ({ name, code: this.#calls.write(signature, { expression }) }));
    }
    if (symbol.flags & SymbolFlags.Class) {
      const made = this.#release.checker
        .getSignaturesOfType(type, SignatureKind.Construct)
        .filter(({ declaration }) => isConstructible(symbol, declaration))
        .map((signature) => this.#calls.write(signature, { expression: `new ${expression}` }));
      const statics = type.getProperties().filter((member) => this.#isOurs(member));
      const used = statics.flatMap((member) => this.#ofMember(member, name, { expression }));
      return [...made.map((code) => ({ name, code })), ...used];
    }
    return [{ name, code: `(): ${this.#writer.writeConstant(type)} => ${expression}` }];
  }

  /** Writes the uses of a value that users receive and read. */
  asGiven(symbol: ts.Symbol, name: string, written: string): Use[] {
    const { checker } = this.#release;
    const type = checker.getDeclaredTypeOfSymbol(symbol);
    const parameters = typeParametersOf(symbol, checker);
    const self = written + argumentsOf(parameters);
    const receiver = `it: ${self}`;
    if (!isDescribedByMembers(type)) {
      const head = `${this.#writer.parameters(parameters)}(${receiver})`;
      return [{ name, code: `${head}: ${this.#writer.write(type, "out", self, true)} => it` }];
    }
    const callee = { expression: "it", receiver, parameters, self };
    const members = type.getProperties().filter(isPublic);
    const calls = type.getCallSignatures().map((signature) => this.#calls.write(signature, callee));
    return [
      ...calls.map((code) => ({ name, code })),
      ...members.flatMap((member) => this.#ofMember(member, name, callee)),
    ];
  }

  /** Writes the uses of a value that users construct: options, or an interface implementation. */
  asMade(symbol: ts.Symbol, name: string, written: string): Use[] {
    const { checker } = this.#release;
    const type = checker.getDeclaredTypeOfSymbol(symbol);
    const parameters = typeParametersOf(symbol, checker);
    const self = written + argumentsOf(parameters);
    const generic = this.#writer.parameters(parameters);
    if (!isDescribedByMembers(type)) {
      const whole = this.#writer.write(type, "in", self, true);
      return [
        { name, code: `${generic}(made: ${whole}): ${self} => made` },
        ...this.#ofVariants(type, name, generic, self),
      ];
    }
    const members = type.getProperties().filter(isPublic);
    const fields = members.map((member) => {
      const key = memberName(member);
      const value = this.#writer.write(checker.getTypeOfSymbol(member), "in", self);
      const index = memberIndex(member);
      const part = member.flags & SymbolFlags.Method ? "Hidden.Made" : "Pick";
      const code = `${generic}(made: ${value}): ${part}<${self}, ${index}> => ({ ${key}: made })`;
      return { name: name + memberAccess(member), code };
    });
    const required = members
      .filter(({ flags }) => !(flags & SymbolFlags.Optional))
      .map(memberIndex);
    const keys = required.length === 0 ? "never" : required.join(" | ");
    return [
      { name, code: `${generic}(needed: Hidden.Needed<${self}>): ${keys} => needed` },
      ...fields,
    ];
  }

  /**
   * Writes each object variant of a union as a literal, the only form that flags a removed member.
   */
  #ofVariants(type: ts.Type, name: string, generic: string, self: string): Use[] {
    const variants = type.isUnion() ? type.types : [type];
    return variants.flatMap((variant) => {
      const isLiteral = (variant.getSymbol()?.flags ?? 0) & SymbolFlags.TypeLiteral;
      const members = variant.getProperties().filter(isPublic);
      if (!isLiteral || members.length === 0) return [];
      const whole = this.#writer.write(variant, "in", self, true);
      const fields = members.map((member) => `${memberName(member)}: made${memberAccess(member)}`);
      const code = `${generic}(made: Required<${whole}>): ${self} => ({ ${fields.join(", ")} })`;
      return [{ name, code }];
    });
  }

  #ofMember(member: ts.Symbol, owner: string, callee: Parameters<CallWriter["write"]>[1]): Use[] {
    const name = owner + memberAccess(member);
    const expression = callee.expression + memberAccess(member);
    const type = this.#release.checker.getTypeOfSymbol(member);
    if (member.flags & SymbolFlags.Method && !(member.flags & SymbolFlags.Optional)) {
      return type.getCallSignatures().map((signature) => ({
        name,
        code: this.#calls.write(signature, { ...callee, expression }),
      }));
    }
    const head = `${this.#writer.parameters(callee.parameters ?? [])}(${callee.receiver ?? ""})`;
    const absent = member.flags & SymbolFlags.Optional ? " | undefined" : "";
    const read = this.#writer.write(type, "out", callee.self) + absent;
    return [{ name, code: `${head}: ${read} => ${expression}` }];
  }

  #isOurs(member: ts.Symbol): boolean {
    return isPublic(member) && this.#release.isOurs(member);
  }
}

function isConstructible(made: ts.Symbol, declaration: ts.Signature["declaration"]): boolean {
  const { Abstract, Private, Protected } = ModifierFlags;
  if (compiler.getCombinedModifierFlags(made.valueDeclaration!) & Abstract) return false;
  if (declaration === undefined) return true;
  return !(compiler.getCombinedModifierFlags(declaration) & (Private | Protected));
}

/** Interfaces, classes and mapped types; not unions, tuples, functions or strings. */
function isDescribedByMembers(type: ts.Type): boolean {
  if (!(type.flags & compiler.TypeFlags.Object)) return false;
  if (type.isClassOrInterface()) return true;
  const isIndexed = type.getStringIndexType() ?? type.getNumberIndexType();
  const isCalled = type.getCallSignatures().length > 0;
  return isIndexed === undefined && !isCalled && type.getProperties().length > 0;
}

function argumentsOf(parameters: readonly ts.TypeParameter[]): string {
  if (parameters.length === 0) return "";
  return `<${parameters.map(({ symbol }) => symbol.name).join(", ")}>`;
}

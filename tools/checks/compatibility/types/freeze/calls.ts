import { compiler, type ts } from "./compiler.js";
import { isPublic, memberAccess, memberName } from "./members.js";
import type { Release } from "./release.js";
import type { TypeWriter } from "./type-writer.js";

/** What is called, and what a frozen program needs to have for it. */
export interface Callee {
  /** `it.put` or `new Client.Lease`. */
  readonly expression: string;
  /** `it: Client.EngineClient`, or nothing. */
  readonly receiver?: string;
  /** Type parameters of the receiver. */
  readonly parameters?: readonly ts.TypeParameter[];
  readonly self?: string;
}

/** How one parameter of a signature is declared by a frozen function, and passed on. */
interface Argument {
  readonly declared: string;
  readonly passed: string;
  readonly optional: boolean;
}

/**
 * Writes functions with the signatures of the release that call what there is today, once with all
 * arguments and once with the required ones: `(it: C, key: string): R => it.get(key)`.
 */
export class CallWriter {
  readonly #release: Release;
  readonly #writer: TypeWriter;

  constructor(release: Release, writer: TypeWriter) {
    this.#release = release;
    this.#writer = writer;
  }

  write(signature: ts.Signature, callee: Callee): string {
    const { checker } = this.#release;
    const own = signature.typeParameters ?? [];
    const generic = this.#writer.parameters([...(callee.parameters ?? []), ...own]);
    const explicit = own.length === 0 ? "" : `<${own.map(({ symbol }) => symbol.name).join(", ")}>`;
    const passed = signature.parameters.map((parameter) => this.#argument(parameter, callee.self));
    const call = (given: readonly Argument[]) =>
      `${callee.expression}${explicit}(${given.map((argument) => argument.passed).join(", ")})`;
    const declared = [callee.receiver ?? [], passed.map((argument) => argument.declared)].flat(2);
    const head = `${generic}(${declared.join(", ")})`;
    const predicate = checker.getTypePredicateOfSignature(signature);
    if (predicate !== undefined) return this.#narrowing(predicate, passed, head, call(passed));
    const result = this.#writer.write(signature.getReturnType(), "out", callee.self);
    const required = passed.filter(({ optional }) => !optional);
    if (required.length === passed.length) return `${head}: ${result} => ${call(passed)}`;
    return `${head}: ${result} => { ${call(required)}; return ${call(passed)}; }`;
  }

  /** What is narrowed must be of the narrower type behind the call. */
  #narrowing(
    predicate: ts.TypePredicate,
    passed: readonly Argument[],
    head: string,
    call: string,
  ): string {
    const subject = passed[predicate.parameterIndex ?? 0]!.passed;
    if (predicate.type === undefined) {
      const more = head.replace("(", "(found: string | undefined, ");
      const narrowing = call.replace(`(${subject}`, "(found !== undefined");
      return `${more}: string => { ${call}; ${narrowing}; return found; }`;
    }
    const type = this.#writer.write(predicate.type, "out");
    return `${head}: ${type} | undefined => ${call} ? ${subject} : undefined`;
  }

  #argument(parameter: ts.Symbol, self?: string): Argument {
    const { checker } = this.#release;
    const type = checker.getTypeOfSymbol(parameter);
    const node = parameter.valueDeclaration as ts.ParameterDeclaration | undefined;
    const isRest = node?.dotDotDotToken !== undefined;
    const optional = isRest || (node !== undefined && checker.isOptionalParameter(node));
    const name = /^(?:it|new|__\d+)$/.test(parameter.name) ? `${parameter.name}_` : parameter.name;
    const written = this.#writer[optional && !isRest ? "writeOptional" : "write"](type, "in", self);
    if (isRest) return { declared: `...${name}: ${written}`, passed: `...${name}`, optional };
    const members = this.#unnamedMembers(checker.getNonNullableType(type));
    if (members === undefined) {
      return { declared: `${name}${optional ? "?" : ""}: ${written}`, passed: name, optional };
    }
    // Members of an object that is written on the spot must all be known, others may be too many.
    const fields = members.map((member) => `${memberName(member)}: ${name}${memberAccess(member)}`);
    const whole = this.#writer.write(checker.getNonNullableType(type), "in", self);
    return {
      declared: `${name}: Required<${whole}>`,
      passed: `{ ${fields.join(", ")} }`,
      optional,
    };
  }

  /** The members of an options object whose type is not exported, and so not described elsewhere. */
  #unnamedMembers(type: ts.Type): readonly ts.Symbol[] | undefined {
    const symbol = type.aliasSymbol ?? (type.getSymbol() as ts.Symbol | undefined);
    if (symbol === undefined || this.#release.homeOf(symbol) !== undefined) return undefined;
    const { Interface, TypeLiteral } = compiler.SymbolFlags;
    const isWritten = (symbol.flags & (Interface | TypeLiteral)) !== 0;
    if (!isWritten || !this.#release.isOurs(symbol)) return undefined;
    if (type.getCallSignatures().length > 0 || type.getStringIndexType()) return undefined;
    const members = type.getProperties().filter(isPublic);
    return members.length === 0 ? undefined : members;
  }
}

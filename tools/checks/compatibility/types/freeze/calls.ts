import { compiler, type ts } from "./compiler.ts";
import { isPublic, memberAccess, memberName } from "./members.ts";
import type { Release } from "./release.ts";
import type { TypeWriter } from "./type-writer.ts";

/** A call target, and the declarations that a frozen program needs to call it. */
export interface Callee {
  /** `it.put` or `new Client.Lease`. */
  readonly expression: string;
  /** The receiver's declaration, if any: `it: Client.EngineClient`. */
  readonly receiver?: string;
  /** Type parameters of the receiver. */
  readonly parameters?: readonly ts.TypeParameter[];
  readonly self?: string;
}

/** How a frozen function declares and forwards one parameter. */
interface Argument {
  readonly declared: string;
  readonly passed: string;
  readonly optional: boolean;
}

/**
 * Writes functions that have the released signatures and call the current API, once with all
 * arguments and once with only the required ones: `(it: C, key: string): R => it.get(key)`.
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
    const declared = [callee.receiver ?? [], declarationsOf(passed)].flat(2);
    const head = `${generic}(${declared.join(", ")})`;
    const predicate = checker.getTypePredicateOfSignature(signature);
    if (predicate !== undefined) return this.#narrowing(predicate, passed, head, call(passed));
    const result = this.#writer.write(signature.getReturnType(), "out", callee.self);
    const required = passed.filter(({ optional }) => !optional);
    if (required.length === passed.length) return `${head}: ${result} => ${call(passed)}`;
    return `${head}: ${result} => { ${call(required)}; return ${call(passed)}; }`;
  }

  /** Checks that a type guard or assertion still narrows its argument. */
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
    // Pass an object literal, because only literals get excess property checks.
    const fields = members.map((member) => `${memberName(member)}: ${name}${memberAccess(member)}`);
    const whole = this.#writer.write(checker.getNonNullableType(type), "in", self);
    return {
      declared: `${name}: Required<${whole}>`,
      passed: `{ ${fields.join(", ")} }`,
      optional,
    };
  }

  /**
   * Returns the members of an options object whose type is not exported and thus not checked
   * elsewhere.
   */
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

/** An unnamed options object is declared as required, so no parameter before it may be optional. */
function declarationsOf(passed: readonly Argument[]): string[] {
  const declared = passed.map((argument) => argument.declared);
  const lastRequired = declared.map((text) => /^[\w$]+:/.test(text)).lastIndexOf(true);
  return declared.map((text, at) =>
    at < lastRequired ? text.replace(/^([\w$]+)\?: (.*)$/, "$1: ($2) | undefined") : text,
  );
}

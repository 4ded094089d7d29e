/**
 * Stands for what a server of the common contract does not tell: `undefined`. Programs that were written
 * for a type without it must go on compiling, so it passes for that type, and the docs of the field say so.
 */
export function notSaid<Value>(): Value {
  return undefined as Value;
}

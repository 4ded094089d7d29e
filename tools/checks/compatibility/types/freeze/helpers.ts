/** Helper types for checking values that users construct. Prepended to `Hidden.mts`. */
export const HELPERS = `/**
 * A member as users write it. A method becomes a function: of functions the compiler wants that they
 * take all that they may be called with, of methods it does not.
 */
export type Made<Type, Key extends keyof Type> = {
  [Name in Key]: Type[Name] extends (...given: infer Given) => infer Result
    ? (...given: Given) => Result
    : Type[Name];
};

/** The names of all members that a value must have. */
export type Needed<Type> = {
  [Name in keyof Type]-?: object extends Pick<Type, Name> ? never : Name;
}[keyof Type];
`;

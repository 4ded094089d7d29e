type Environment = Readonly<Record<string, string | undefined>>;

/**
 * Returns the access token from `D_ENGINE_TOKEN`. In version 0.1.0, `lock` and `elect` passed the
 * fencing token in that variable, and they still do if it is unset. A value equal to the fencing
 * token is therefore ignored.
 */
export function accessToken(environment: Environment): string | undefined {
  const { D_ENGINE_TOKEN: token, D_ENGINE_FENCING_TOKEN: fencing } = environment;
  return token === "" || token === fencing ? undefined : token;
}

/** Builds the environment for a command that runs under the lock or leadership `name`. */
export function heldEnvironment(
  environment: Environment,
  { name, token }: { readonly name: string; readonly token: number },
): NodeJS.ProcessEnv {
  const fencing = String(token);
  return {
    ...environment,
    D_ENGINE_NAME: name,
    D_ENGINE_FENCING_TOKEN: fencing,
    D_ENGINE_TOKEN: accessToken(environment) ?? fencing,
  };
}

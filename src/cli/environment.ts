let given: NodeJS.ProcessEnv | undefined;

/** Keeps the variables with which the program was started. It changes some of them for its libraries, such as NODE_ENV. */
export function keepUserEnvironment(environment: NodeJS.ProcessEnv): void {
  given = { ...environment };
}

/** The variables for a command of the user. */
export function userEnvironment(): NodeJS.ProcessEnv {
  return given ?? process.env;
}

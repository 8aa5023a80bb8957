let savedEnvironment: NodeJS.ProcessEnv | undefined;

/**
 * Saves the environment that the program was started with. The program changes some variables for its libraries, such
 * as `NODE_ENV`.
 */
export function saveUserEnvironment(environment: NodeJS.ProcessEnv): void {
  savedEnvironment = { ...environment };
}

/** Returns the unmodified environment, for running a user's command. */
export function getUserEnvironment(): NodeJS.ProcessEnv {
  return savedEnvironment ?? process.env;
}

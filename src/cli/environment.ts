let savedEnvironment: NodeJS.ProcessEnv | undefined;

/** Saves the initial environment, before the program changes variables such as `NODE_ENV` for its libraries. */
export function saveUserEnvironment(environment: NodeJS.ProcessEnv): void {
  savedEnvironment = { ...environment };
}

/** Returns the unmodified environment, for running a user's command. */
export function getUserEnvironment(): NodeJS.ProcessEnv {
  return savedEnvironment ?? process.env;
}

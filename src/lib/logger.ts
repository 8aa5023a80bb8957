/** Receives log messages for the operator of a node. */
export interface Logger {
  info(message: string): void;
  warn(message: string): void;
}

/** Ignores errors of a logger: one that fails, for example on a full disk, must not stop the node. */
export function unfailing(logger: Logger): Logger {
  const attempt = (log: () => void): void => {
    try {
      log();
    } catch {
      // There is nowhere else to report it.
    }
  };
  return {
    info: (message) => attempt(() => logger.info(message)),
    warn: (message) => attempt(() => logger.warn(message)),
  };
}

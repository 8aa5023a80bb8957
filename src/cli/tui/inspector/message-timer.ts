const MESSAGE_LIFETIME_MS = 8000;

/** Returns a function to call with each state's message. `onExpired` runs once a message has been up long enough. */
export function createMessageTimer(onExpired: () => void): (message: string | undefined) => void {
  let shown: string | undefined;
  let timer: NodeJS.Timeout | undefined;
  return (message) => {
    if (message === shown) return;
    shown = message;
    clearTimeout(timer);
    if (message !== undefined) timer = setTimeout(onExpired, MESSAGE_LIFETIME_MS).unref();
  };
}

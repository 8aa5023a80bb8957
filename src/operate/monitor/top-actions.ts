/** What `raft top` can do to a node. Each action resolves with a sentence about the result. */
export interface TopActions {
  stop(name: string): Promise<string>;
  start(name: string): Promise<string>;
  kill(name: string): Promise<string>;
  transfer(name: string): Promise<string>;
}

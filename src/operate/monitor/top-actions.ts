/** The actions that `raft top` can perform on a node. Each resolves with a sentence that describes the result. */
export interface TopActions {
  stop(name: string): Promise<string>;
  start(name: string): Promise<string>;
  kill(name: string): Promise<string>;
  transfer(name: string): Promise<string>;
}

/** One end of a connection between two nodes. Bytes arrive in order, until the connection breaks. */
export interface Stream {
  /** Sends bytes without blocking. Drops them if the connection is closed. */
  write(bytes: Uint8Array): void;
  /** How many written bytes are still buffered in this process. */
  readonly waitingBytes: number;
  /** The node id in the other end's certificate; undefined without TLS, or until the connection is established. */
  readonly certifiedId: string | undefined;
  close(): void;
}

export interface StreamEvents {
  onData(bytes: Uint8Array): void;
  /**
   * Called once, when the connection has closed or could not be established. Never called from within a `Stream`
   * method or `Dial`.
   */
  onClose(): void;
}

/** Connects to the node at a base URL. Writes are buffered until the connection is established. */
export type Dial = (url: string, events: StreamEvents) => Stream;

/** Takes over an incoming connection from a peer. */
export type Accept = (events: StreamEvents) => Stream;

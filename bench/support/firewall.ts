import { Socket } from 'node:net';

/**
 * Closes this process's new connections to any node but the given ones. Otherwise, a client that is given only a
 * follower may find the leader and call it directly.
 */
export function hideOtherNodes(getReachableUrls: () => readonly string[]): void {
  // The diagnostics channel `net.client.socket` misses TLS sockets in some versions of Node.
  Socket.prototype.connect = new Proxy(Socket.prototype.connect, {
    apply(connect, socket: Socket, args) {
      socket.once('connect', () => {
        if (!getReachableUrls().some((url) => Number(new URL(url).port) === socket.remotePort)) socket.destroy();
      });
      return Reflect.apply(connect, socket, args);
    },
  });
}

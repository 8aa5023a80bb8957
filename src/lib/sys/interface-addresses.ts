import { networkInterfaces } from 'node:os';

/** Returns none if a sandbox forbids the call, as systemd does with `RestrictAddressFamilies`. */
export function listInterfaceAddresses(): readonly string[] {
  try {
    return Object.values(networkInterfaces()).flatMap((each = []) => each.map(({ address }) => address));
  } catch {
    return [];
  }
}

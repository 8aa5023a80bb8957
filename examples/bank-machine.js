/** A state machine of one's own: raft simulate --machine examples/bank-machine.js */
const encode = (value) => new TextEncoder().encode(JSON.stringify(value));
const decode = (bytes) => JSON.parse(new TextDecoder().decode(bytes));

/** An exception in `apply` would stop every node, so a bad command gets a response instead. */
function parseTransfer(command, balances) {
  try {
    const { from, to, amount } = decode(command);
    const isAccount = (account) => Number.isInteger(account) && account in balances;
    return isAccount(from) && isAccount(to) && Number.isSafeInteger(amount) && amount >= 0
      ? { from, to, amount }
      : null;
  } catch {
    return null;
  }
}

export function createMachine() {
  let balances = [100, 100, 100];
  return {
    apply(_index, command) {
      const transfer = parseTransfer(command, balances);
      if (transfer === null) return encode('invalid');
      const { from, to, amount } = transfer;
      if (balances[from] < amount) return encode('refused');
      balances[from] -= amount;
      balances[to] += amount;
      return encode('done');
    },
    query: () => encode(balances),
    snapshot: () => encode(balances),
    restore(snapshot) {
      balances = decode(snapshot);
    },
  };
}

export function command(random) {
  const below = (limit) => Math.floor(random() * limit);
  return JSON.stringify({ from: below(3), to: below(3), amount: below(80) });
}

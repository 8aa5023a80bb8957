/** A state machine of one's own: raft simulate --machine examples/bank-machine.js */
const encode = (value) => new TextEncoder().encode(JSON.stringify(value));
const decode = (bytes) => JSON.parse(new TextDecoder().decode(bytes));

export function createMachine() {
  let balances = [100, 100, 100];
  return {
    apply(_index, command) {
      const { from, to, amount } = decode(command);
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

/** Chain types, hooks and priorities (linux/netfilter_ipv4.h). */
const HOOKS = {
  raw: ['filter', 'prerouting', -300],
  mangle: ['filter', 'prerouting', -150],
  dstnat: ['nat', 'prerouting', -100],
  output: ['nat', 'output', -100],
  srcnat: ['nat', 'postrouting', 100],
} as const;

/**
 * Returns a base chain, and a copy that runs directly after it. A transaction is not atomic for a packet that is in a chain
 * at that moment: the packet keeps the old rules, but finds their maps empty. It would miss its translation, and its
 * connection would be refused. The copy has the new rules for that packet.
 *
 * The kernel skips the copy of a NAT chain once a packet is translated. The rules of a filter chain must be idempotent.
 */
export function repeatedChain(name: string, at: keyof typeof HOOKS, ...rules: readonly string[]): string {
  const [type, hook, first] = HOOKS[at];
  const chain = (chainName: string, priority: number): string =>
    `chain ${chainName} { type ${type} hook ${hook} priority ${priority}; policy accept;
    ${rules.join('\n    ')}
  }`;
  return `${chain(name, first)}\n  ${chain(`${name}_again`, first + 1)}`;
}

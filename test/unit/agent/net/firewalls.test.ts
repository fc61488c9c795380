import test from 'ava';
import type { FirewallPrograms } from '#agent/core/linux/net/firewall-programs.ts';
import { devicesToTrust } from '#agent/net/firewalld.ts';
import { adaptFirewalls } from '#agent/net/firewalls.ts';
import type { FirewallAction } from '#agent/net/plan/firewalls.ts';
import { instanceNames } from '#agent/net/plan/names.ts';

const CHAIN = { family: 'inet', name: 'filter_FORWARD', type: 'filter', hook: 'forward', policy: 'drop' };

/** Simulates firewalld with a table that only firewall-cmd can change. */
class OwnedTable implements FirewallPrograms {
  readonly table: string;
  readonly trusted = new Set<string>();
  readonly ports: number[] = [];
  readonly calls: string[] = [];

  constructor(table: string) {
    this.table = table;
  }

  generation(): number {
    return 1;
  }

  legacyFamilies(): [] {
    return [];
  }

  async run(argv: readonly string[]): ReturnType<FirewallPrograms['run']> {
    if (argv[0] === 'firewall-cmd') this.#ask(argv);
    if (argv.includes('-f')) return { code: 1, stdout: '', stderr: 'Error: Operation not permitted' };
    const shown = [...this.trusted].map((device) => ({ match: { right: device.replace('+', '*') } }));
    const left = { payload: { protocol: 'tcp', field: 'dport' } };
    const open = this.ports.map((right) => ({ match: { op: '==', left, right } }));
    const stdout = JSON.stringify({
      nftables: [{ chain: { ...CHAIN, table: this.table } }, ...shown, ...open],
    });
    return { code: 0, stdout, stderr: '' };
  }

  #ask(argv: readonly string[]): void {
    this.calls.push(argv.join(' '));
    for (const [, verb, device = ''] of argv.join(' ').matchAll(/--(change|remove)-interface=(\S+)/g))
      if (verb === 'change') this.trusted.add(device);
      else this.trusted.delete(device);
  }
}

function adapt(firewall: OwnedTable, presence: FirewallAction) {
  const names = instanceNames('');
  return adaptFirewalls({ names, presence, devices: devicesToTrust(names, ['br-1']) }, firewall);
}

test('firewalld: if it owns its table, the devices are added to its trusted zone once and removed at the end', async (t) => {
  const firewalld = new OwnedTable('firewalld');
  for (const _ of ['first', 'again']) t.deepEqual((await adapt(firewalld, 'stay')).problems, []);
  t.deepEqual(
    [...firewalld.trusted],
    ['shoal0', 'br-1', 'shoal-mesh', 'shoal-wg', 'ipv4-shoal', 'ipv6-shoal', 'g+'],
  );
  t.is(firewalld.calls.length, 1);
  await adapt(firewalld, 'leave');
  t.deepEqual([...firewalld.trusted], []);
});

test('firewalld: if it owns its table, closed ports of routes are reported with the command', async (t) => {
  const firewalld = new OwnedTable('firewalld');
  const opts = { names: instanceNames(''), presence: 'stay', devices: [], ingressPorts: [80, 443] } as const;
  firewalld.ports.push(80, 4430);
  t.regex((await adaptFirewalls(opts, firewalld)).problems.join(), /--permanent --add-port=443\/tcp"/);
  firewalld.ports.push(443);
  t.deepEqual((await adaptFirewalls(opts, firewalld)).problems, []);
});

test('failing firewall: reported with its table and the reason', async (t) => {
  const { problems } = await adapt(new OwnedTable('mine'), 'stay');
  t.is(problems.length, 1);
  t.regex(
    problems[0] ?? '',
    /^Containers may not reach the network: .* table inet mine .*Operation not permitted/,
  );
});

import test from 'ava';
import { clientOf } from '../../../conformance/manager/dns-provider-suite.ts';
import { NameServer, type NameServerOpts } from '../../../support/dns/name-server.ts';
import { releaseTest } from '../../../support/suite.ts';
import { waitFor } from '../../../support/wait-for.ts';
import { A, B, C, DnsLab, FOREIGN, LOGIN, SHOP } from '../../../unit/manager/ingress/dns/lab.ts';

/* The leader's decisions, judged by the responses of real name servers. */

const MAIL = '10 mail.test.';
const ALL = [A, B, C];
const inShop = (...labels: string[]): string[] => labels.map((label) => `${label}.${SHOP}`);

async function labAt({ server, keyFile }: NameServer): Promise<DnsLab> {
  const lab = await DnsLab.open();
  lab.realProvider = clientOf('rfc2136', server, keyFile).provider;
  return lab;
}

async function settle(lab: DnsLab): Promise<void> {
  await waitFor('no name is pending', async () => {
    await lab.pass(1);
    return (await lab.status()).Names.every(({ Pending }) => !Pending);
  });
}

function ask(dns: NameServer, type: string, ...labels: string[]): Promise<string[][]> {
  return Promise.all(inShop(...labels).map((name) => dns.values(name, type)));
}

for (const [program, declare] of [
  ['knot', test.serial],
  ['bind', releaseTest],
] as const) {
  const start = (lines: string[], opts: Partial<NameServerOpts> = {}) =>
    NameServer.start({ program, zones: [SHOP], records: { [SHOP]: `${lines.join('\n')}\n` }, ...opts });

  declare(`${program}: only a plan that names the loss hides a wildcard`, async (t) => {
    await using dns = await start([`*.h A ${A}`, `*.h MX ${MAIL}`, `*.m MX ${MAIL}`, `*.w A ${FOREIGN}`]);
    await using lab = await labAt(dns);
    await lab.enable();
    await lab.route('late', ...inShop('t.h', 't.m', 'a.eu.h', '*.eu.w'));
    await settle(lab);
    t.deepEqual(await ask(dns, 'MX', 't.h', 't.m'), [[MAIL], [MAIL]]);
    t.deepEqual(await ask(dns, 'A', 'eu.h', 'b.eu.h', 'eu.w'), [[A], [A], [FOREIGN]]);
    t.is(lab.problems.filter((problem) => problem.includes('would hide a wildcard')).length, 4);

    const warnings = (await lab.enable({ Except: inShop('t.h') })).Warnings.join('\n');
    t.regex(warnings, /serving eu.h.shop.test and the names below it, which lose its A, MX records/);
    t.regex(warnings, /serving t.m.shop.test and the names below it, which lose its MX records/);
    await settle(lab);
    t.deepEqual(await ask(dns, 'A', 't.m', 'a.eu.h', 'eu.h', 't.h'), [ALL, ALL, [], [A]]);
    t.deepEqual(lab.problems, []);
  });

  declare(
    `${program}: below a managed wildcard, exactly the hosts that it does not serve get records`,
    async (t) => {
      await using dns = await start([`mx MX ${MAIL}`, '_dmarc.early TXT text']);
      await using lab = await labAt(dns);
      await lab.route('own', ...inShop('*', 'mx', 'early', 'later', 'x.free', '*.deep'));
      t.notRegex((await lab.enable()).Warnings.join(), /would stop/);
      await settle(lab);
      for (const values of await ask(dns, 'A', 'mx', 'early', 'later', 'x.free', 'free', 'deep', 'a.deep'))
        t.deepEqual(values, ALL);
      await dns.set(`_dmarc.later.${SHOP}`, 'TXT', ['text']);
      t.deepEqual(await ask(dns, 'A', 'later'), [[]]);
      await waitFor('a check finds the hidden host', async () => {
        await lab.pass(60);
        return (await ask(dns, 'A', 'later')).join() === ALL.join();
      });
    },
  );

  declare(`${program}: the trial follows the names and types that a key may change`, async (t) => {
    await using dns = await start([], {
      lockedZones: ['locked.test'],
      grant: { domain: `apps.${SHOP}`, types: ['A', 'TXT'] },
    });
    await using lab = await labAt(dns);
    await lab.route('app', ...inShop('a.apps'));
    await t.throwsAsync(lab.enable(), { message: /add --except 'shop.test'/ });
    await lab.enable({ ...LOGIN, Except: [SHOP] });
    await settle(lab);
    t.deepEqual(await ask(dns, 'A', 'a.apps'), [ALL]);
    await lab.route('locked', 'locked.test');
    await t.throwsAsync(lab.enable(), { message: /add --except 'locked.test'/ });
    await lab.setAddresses('a', `${A},2001:db8::1`);
    await t.throwsAsync(lab.enable({ Except: ['locked.test'] }), {
      message: /add --except 'a.apps.shop.test'/,
    });
  });
}

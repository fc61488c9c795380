import test from 'ava';
import type { RefusalsView } from '#proto/api/network.ts';
import {
  accessibilityViolations,
  cutOffElements,
  launchBrowser,
  openAsAdministrator,
  PHONE,
} from '#test/support/console/browser.ts';
import { withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { ask, RulesLab } from '#test/support/network-rules/lab.ts';
import type { Service } from '#test/support/network-rules/world.ts';
import { eventually } from '#test/support/wait-for.ts';

const COMMON = { networks: ['front'], enforce: true } as const;
const WEB: Service = { ...COMMON, name: 'web', node: 'w1', published: 8_000, allowTo: 'db:81' };
const DB: Service = { ...COMMON, name: 'db', node: 'm1', published: 8_010 };

test.serial('refusals: outlast a daemon, name a silent node, and appear in the console', (t) =>
  withCluster(t, { managers: 1, workers: 1 }, async (cluster) => {
    using lab = await RulesLab.open(cluster);
    for (const service of [DB, WEB]) await lab.create(lab.specOf(service, {}));
    const [web, db] = [await lab.taskOf(WEB), await lab.taskOf(DB)];
    const dial = (host: string, port = 80) =>
      ask(web, 'dial', [{ host, port, protocol: 'tcp', token: '?', waitMs: 15_000 }]);
    const address = db.addresses.front?.[4] as string;
    await eventually(t, () => dial(address, 81), ['db']);
    t.deepEqual([await dial(address), await dial('mail.test')], [['ECONNREFUSED'], ['ECONNREFUSED']]);

    await cluster.stop('w1');
    t.deepEqual(await dial(address), ['ECONNREFUSED']);
    const { code, err } = await cluster.tryShoal('m1', ['network', 'refused']);
    t.is(code, 1);
    t.regex(err, /the refusals of node w1 are missing/);
    await cluster.start('w1');
    const counts = async () =>
      (await cluster.get<RefusalsView>('m1', '/shoal/network/refused')).Refusals.map(
        ({ Peer, Count }) => `${Peer.Service ?? Peer.HostNames} ${Count}`,
      );
    await eventually(t, counts, ['shop_db 2', 'mail.test 1']);

    await using browser = await launchBrowser(cluster);
    const { page, errors } = await openAsAdministrator(browser, cluster.node('m1'));
    await page.goto(`${new URL(page.url()).origin}/#/services/shop_web?tab=connections`);
    await page.getByRole('row', { name: /shop_web.*mail\.test:80.*refused/ }).waitFor();
    await page.getByText('"db:81, db:80, mail.test:80"').waitFor();
    await page.getByLabel('Server').fill('db:81');
    await page.getByRole('button', { name: 'Check' }).click();
    await page.getByText('allows this by the entry "db:81"').waitFor();
    t.deepEqual(await accessibilityViolations(page), []);
    await page.setViewportSize(PHONE);
    await eventually(t, () => cutOffElements(page), []);
    t.deepEqual(errors, []);
  }),
);

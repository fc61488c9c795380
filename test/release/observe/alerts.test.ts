import { createHmac } from 'node:crypto';
import { readFileSync } from 'node:fs';
import test from 'ava';
import { hostAddress } from '#deploy/local/lan.ts';
import { withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { WebhookReceiver } from '#test/support/servers/webhook-receiver.ts';
import { waitFor } from '#test/support/wait-for.ts';

test('a lost node sends one signed message, and one when it is back, also across a restart of the leader', async (t) => {
  await withCluster(t, { managers: 1, workers: 1 }, async (cluster) => {
    await using receiver = await WebhookReceiver.listen(hostAddress(cluster.lan));
    const alert = (...args: string[]): Promise<string> => cluster.shoal('m1', ['alert', ...args]);
    const types = (): string[] => receiver.messagesTo('/hidden-json').map(({ type }) => type);
    const added = await cluster.shoal('m1', ['alert', 'add', 'ops', '-'], receiver.urlOf('/hidden-json'));
    await alert('add', 'phone', receiver.urlOf('/hidden-ntfy'), '--format', 'ntfy');
    await alert('add', 'monitor', receiver.urlOf('/hidden-beat'), '--every', '5s');
    await cluster.kill('w1');
    await alert('test', 'ops');
    const silence = await alert('silence', 'other', '--for', '2h', '--comment', 'new disk');
    t.regex(await alert('silences'), /other .* UTC .* new disk/);
    await alert('unsilence', silence);
    t.is(await alert('receivers', '-q'), 'monitor\nops\nphone');

    await waitFor('the alert begins', () => types().includes('alert.began'));
    t.regex(await alert('ls'), /open +warning .* node w1 is down/);
    await cluster.stop('m1');
    await Promise.all([cluster.start('m1'), cluster.start('w1')]);
    await waitFor('the alert ends', () => types().includes('alert.ended'));
    t.regex(await alert('ls'), /ended +warning .* node w1 is down/);
    t.deepEqual(types(), ['alert.test', 'alert.began', 'alert.ended']);
    t.deepEqual(
      receiver.callsTo('/hidden-ntfy').map(({ headers }) => headers['title']),
      ['WARNING: node w1 is down', 'ENDED: node w1 is down'],
    );
    t.true(receiver.callsTo('/hidden-beat').length > 1);

    const key = Buffer.from(added.split('whsec_')[1] ?? '', 'base64');
    for (const { headers, body } of receiver.callsTo('/hidden-json')) {
      const signed = [headers['webhook-id'], headers['webhook-timestamp'], body].join('.');
      t.is(headers['webhook-signature'], `v1,${createHmac('sha256', key).update(signed).digest('base64')}`);
    }
    const audit = await cluster.shoal('m1', ['audit', '--json']);
    t.regex(audit, /alert-receiver\.create/);
    t.notRegex(audit + readFileSync(cluster.node('m1').logFile, 'utf8'), /hidden-/);
  });
});

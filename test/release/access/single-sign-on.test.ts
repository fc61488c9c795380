import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import test from 'ava';
import { hostAddress } from '#deploy/local/lan.ts';
import { enableAccess, type Laptop } from '#test/support/e2e/access.ts';
import { withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { freePort } from '#test/support/free-port.ts';
import { CLIENT, startIdentityProvider } from '#test/support/servers/identity-provider.ts';
import { waitFor } from '#test/support/wait-for.ts';

const SHOAL = join(import.meta.dirname, '../../../deploy/bin/shoal');

test.serial(
  'people log in through a follower by browser and by device, and lose a revoked role at once',
  async (t) => {
    await withCluster(t, { managers: 2, workers: 0 }, async (cluster) => {
      const redirectUri = `http://127.0.0.1:${await freePort()}/callback`;
      await using provider = await startIdentityProvider(hostAddress(cluster.lan), redirectUri);
      provider.groups.set('ann', ['developers']);
      using access = await enableAccess(cluster);
      const set = [
        'sso',
        'set',
        '--issuer',
        provider.issuer,
        '--ca',
        provider.caFile,
        '--redirect-uri',
        redirectUri,
      ];
      await cluster.shoal(
        'm2',
        [...set, '--client-id', CLIENT.id, '--client-secret-file=-'],
        `${CLIENT.secret}\n`,
      );
      await cluster.shoal('m2', ['sso', 'grant', 'developers', '--role=deployer', '--project=default']);
      t.regex(await cluster.shoal('m1', ['sso', 'show']), /with a secret.*developers +deployer in default/s);
      const laptop = access.laptop();
      const login = ['login', access.address('m2'), '--fingerprint', access.port.Fingerprint];

      const byBrowser = await logIn(laptop, [...login, '--sso'], async (url) => {
        t.is((await fetch(`${redirectUri}?state=of-an-old-tab`)).status, 404);
        t.regex(await (await fetch(await provider.browse(url, 'ann'))).text(), /close this page/);
      });
      t.regex(byBrowser, /Logged in as sso:ann .* deployer in default/);
      t.regex(
        await logIn(laptop, [...login, '--device'], (url) => provider.browse(url, 'ann')),
        /Logged in as sso:ann/,
      );

      const events = laptop.startDocker(['events', '--since=0']);
      try {
        t.is(await laptop.docker(['service', 'ls', '-q']), '');
        t.is(events.exitCode, null);
        await cluster.shoal('m1', ['sso', 'revoke', 'developers', '--project=default']);
        await waitFor('the stream of events has ended', () => events.exitCode !== null);
      } finally {
        events.kill('SIGKILL');
      }
      t.regex((await laptop.tryDocker(['service', 'ls'])).err, /expired or revoked/);
    });
  },
);

/** Runs `shoal ARGS…`, calls `visit` with the address that it prints, and returns its output. */
async function logIn(
  laptop: Laptop,
  args: string[],
  visit: (url: string) => Promise<unknown>,
): Promise<string> {
  const child = spawn(SHOAL, args, { env: laptop.env, timeout: 120_000 });
  const closed = once(child, 'close');
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding('utf8').on('data', (text: string) => (output += text));
  try {
    const address = (): string | undefined => /^ +(https:\S+)\n/m.exec(output)?.[1];
    await waitFor('the address is printed', () => address() !== undefined || child.exitCode !== null);
    const url = address();
    if (url !== undefined) await visit(url);
    await closed;
    return output;
  } finally {
    child.kill();
  }
}

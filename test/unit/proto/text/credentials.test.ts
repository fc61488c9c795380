import test from 'ava';
import { credentialHider } from '#proto/text/credentials.ts';

const CONTAINER = 'TaskTemplate.ContainerSpec';
const [ENV, ARGS] = [`${CONTAINER}.Env`, `${CONTAINER}.Args`];

test('credentials: are found by their place in a value', (t) => {
  const cases: readonly (readonly [field: string, value: string, password?: string])[] = [
    [ENV, 'DB_PASSWORD=§', 'two words'],
    [ENV, 'URL=jdbc:postgresql://db/app?user=app&password=§&ssl=true'],
    [ENV, 'URL=amqp://u:§@q/host', 'ab/c+d='],
    [ENV, 'URL=redis://:§@cache:6379/0', 'a@b'],
    [ENV, 'DB=Host=db;Password=§;Port=1', 'two words'],
    [ENV, 'JAVA_OPTS=-Ddb.password=§ -Xmx1g', 'a&b'],
    [ENV, 'CONFIG={"user":"a","password":"§"}'],
    [ARGS, '["redis-server","--requirepass","§","--save"]', 'two words'],
    [ARGS, '["app","--password=§"]', 'two words'],
    [ARGS, `["sh","-c","redis-server --requirepass '§' --save"]`, 'two words'],
    [`${CONTAINER}.Healthcheck.Test`, '["CMD-SHELL","mysqladmin ping --password=§ -s"]'],
    [`${CONTAINER}.Mounts`, '{"VolumeOptions":{"DriverConfig":{"Options":{"o":"username=a,password=§"}}}}'],
    ['Labels.shoal.http.request-headers', 'Authorization: Bearer § | X-Api-Key: § | X-Tier: a'],
    ['TaskTemplate.LogDriver.Options.splunk-token', '§'],
  ];
  for (const [field, value, password = 'x1'] of cases)
    t.is(credentialHider([])(field, value.replaceAll('§', password)), value.replaceAll('§', '(hidden)'));
});

test('credentials: a password that one value reveals is hidden in all others, also escaped', (t) => {
  const Env = ['DB_PASSWORD=a/b"c d', 'URL=postgres://app:wal%2Frus@db', 'API_TOKEN=narwhal'];
  const hide = credentialHider([{ TaskTemplate: { ContainerSpec: { Env } } }], ['of-a-secret']);
  const words = ['-pa/b"c d', 'a%2Fb%22c%20d', 'wal/rus', '-pnarwhal', 'of-a-secret'];
  t.is(hide(ARGS, JSON.stringify(words)), '["-p(hidden)","(hidden)","(hidden)","-p(hidden)","(hidden)"]');
});

test('credentials: ordinary values stay readable', (t) => {
  const Env = ['POSTGRES_PASSWORD=postgres', 'USE_TOKEN=true', 'TOKEN_TTL=1000', 'A_KEY=on'];
  const hide = credentialHider([{ TaskTemplate: { ContainerSpec: { Env } } }]);
  for (const [field, value] of [
    [`${CONTAINER}.Image`, 'postgres:16'],
    [`${CONTAINER}.StopGracePeriod`, '10000000000'],
    [ENV, 'PGDATA=/var/lib/postgresql/data'],
    [ENV, 'DEBUG=true'],
    [ENV, 'DB_PASSWORD_FILE=/run/secrets/db'],
    [ENV, 'URL=https://registry:5000/@scope/name'],
    [ARGS, '["--password-file","/run/x","--no-password","--verbose"]'],
    ['Labels.shoal.backup.password-secret', 'restic'],
  ] as const)
    t.is(hide(field, value), value);
});

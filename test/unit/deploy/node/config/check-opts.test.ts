import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { checkOpts } from '#deploy/node/config/check-opts.ts';
import { readFlags } from '#deploy/node/config/flags.ts';

const folder = mkdtempSync(join(tmpdir(), 'shoal-test-check-'));
test.after.always(() => rmSync(folder, { recursive: true }));

function fileWith(name: string, content: string): string {
  writeFileSync(join(folder, name), content);
  return join(folder, name);
}

function check(settings: object): ReturnType<typeof readFlags>['opts'] {
  const { opts } = readFlags(['--config-file', fileWith('daemon.json', JSON.stringify(settings))]);
  checkOpts(opts);
  return opts;
}

const text = fileWith('text', 'no certificate');

const REFUSED: readonly (readonly [settings: object, message: RegExp])[] = [
  [{ 'log-driver': 'fluentd' }, /'fluentd'.*log-driver must be one of journald, json-file, local/],
  [{ 'log-opts': { 'max-size': '10 megs' } }, /log-opts: invalid size: '10 megs'.*such as 10m/],
  [{ 'log-opts': { 'max-file': '0' } }, /log-opts: invalid value for max-file: 0/],
  [{ 'log-opts': { maxsize: '10m' } }, /log-opts: unknown log opt 'maxsize'/],
  [{ dns: ['8.8.8'] }, /dns: invalid nameserver 8\.8\.8:/],
  [{ 'allowed-ports': ['2377'] }, /expected PORT\/tcp or PORT\/udp/],
  [{ 'allowed-ports': ['70000/tcp'] }, /found "70000\/tcp"/],
  [{ 'dns-search': ['a\nnameserver 192.0.2.1'] }, /expected no line break/],
  [{ bip: '10.0.0.1' }, /ADDRESS\/PREFIX is expected/],
  [{ bip: '10.1.0.1/24', 'fixed-cidr': '10.2.0.0/25' }, /no matching subnet for range 10\.2\.0\.0\/25/],
  [{ 'fixed-cidr': 'ten' }, /no matching subnet for range ten/],
  [{ ip: 'localhost' }, /host_binding_ipv4: localhost/],
  [{ bridge: 'a-name-of-many-letters' }, /bridge: found "a-name-of-many-letters"/],
  [{ mtu: 15 }, /mtu: found 15, expected 68 to 65535/],
  [{ 'default-ulimits': { files: { Soft: 1, Hard: 1 } } }, /default-ulimits: found "files"/],
  [
    { 'default-ulimits': { nofile: { Soft: 2, Hard: 1 } } },
    /soft limit 2 of nofile is above its hard limit 1/,
  ],
  [{ 'seccomp-profile': fileWith('number.json', '5') }, /the profile must be a JSON object/],
  [{ 'registry-mirrors': ['mirror.example'] }, /registry-mirrors: invalid mirror: "mirror\.example"/],
  [{ 'insecure-registries': ['10.0.0.0/33'] }, /insecure-registries: found "10\.0\.0\.0\/33"/],
  [{ 'insecure-registries': ['registry.example:port'] }, /insecure-registries: found/],
  [{ 'https-proxy': 'socks5://proxy.example' }, /invalid proxy address for https:/],
  [{ 'node-generic-resources': ['gpu'] }, /node-generic-resources: found "gpu"/],
  [{ 'metrics-addr': '9323' }, /metrics-addr: could not parse local address "9323"/],
  [{ 'metrics-addr': '0.0.0.0:99999' }, /metrics-addr: .*ports end at 65535/],
  [{ tls: true, tlscert: join(folder, 'missing'), tlskey: text }, /tls: ENOENT.*missing/],
  [{ tls: true, tlscert: text, tlskey: text }, /are not a certificate and its key/],
];

for (const [settings, message] of REFUSED)
  test(`configuration: refuses ${JSON.stringify(settings).replaceAll(folder, '')}`, (t) => {
    t.throws(() => check(settings), { code: 'INVALID_ARGUMENT', message });
  });

test('configuration: names the wrong settings of different parts at once', (t) => {
  t.throws(() => check({ dns: ['x'], 'registry-mirrors': ['y'] }), {
    message: /dns: .*; registry-mirrors: /,
  });
});

test('configuration: accepts usual values, and takes a URL for its insecure registry', (t) => {
  const registries = ['http://a.example:5000/', 'b.example', '10.0.0.0/8', 'fd00::/8', '[::1]:5000'];
  const { insecureRegistries } = check({
    'log-opts': { 'max-size': '10m', 'max-file': 3 },
    'default-ulimits': { memlock: { Soft: -1, Hard: -1 }, nofile: { Soft: 1024, Hard: -1 } },
    'insecure-registries': registries,
    'node-generic-resources': ['gpu=2', 'fpga=a'],
    ...{ bip: '10.1.0.1/24', 'fixed-cidr': '10.1.0.128/25', 'metrics-addr': '[::]:9323', mtu: 1450 },
  });
  t.deepEqual(insecureRegistries, ['127.0.0.0/8', 'a.example:5000', ...registries.slice(1)]);
});

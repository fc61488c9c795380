import test from 'ava';
import { type LoggedContainer, logAttributes, logTag } from '#agent/core/logs/attributes.ts';
import type { ParsedRecord } from '#agent/core/logs/format.ts';
import { LOG_START, type LogMark, unsentLines } from '#agent/core/logs/forward/forwarding.ts';
import { logTargetOf } from '#agent/core/logs/forward/messages.ts';
import { checkLogOptions, logOptions } from '#proto/logs/options.ts';
import { syslogSettings } from '#proto/logs/syslog-options.ts';

const SENDER = { hostname: 'n1', pid: 7, journalSocket: '/journal' };
const AT = '2026-03-04T05:06:07.123456789Z';

function container(Type: string, Config: Record<string, string> = {}): LoggedContainer {
  return {
    ...{ id: 'ab'.repeat(32), name: 'web', imageId: `sha256:${'c'.repeat(64)}`, path: 'sh', args: ['-c'] },
    config: { Image: 'app:1', Labels: { 'com.example.team': 'Shop', other: 'x' }, Env: ['A=1=2', 'B=3'] },
    hostConfig: { LogConfig: { Type, Config } },
  };
}

function messageOf(logged: LoggedContainer, text: string, stream: 'stdout' | 'stderr' = 'stdout') {
  const line = { stream, at: AT, data: Buffer.from(text), isPartial: false };
  return logTargetOf(logged, SENDER)?.encode(line)?.toString('latin1');
}

test('syslog messages have the formats of Docker', (t) => {
  const message = (options: Record<string, string>) =>
    messageOf(container('syslog', { tag: 't', ...options }), 'hi');
  t.regex(message({}) ?? '', /^<30>Mar {2}\d \d\d:\d\d:07 t\[7\]: hi\n$/);
  t.regex(message({ 'syslog-format': 'rfc3164' }) ?? '', /^<30>Mar {2}\d [\d:]{8} n1 t\[7\]: hi\n$/);
  t.is(message({ 'syslog-format': 'rfc5424' }), '<30>1 2026-03-04T05:06:07Z n1 t 7 t - hi\n');
  t.is(
    message({
      'syslog-format': 'rfc5424micro',
      'syslog-address': 'tcp+tls://logs',
      'syslog-facility': 'local0',
    }),
    '49 <134>1 2026-03-04T05:06:07.123456Z n1 t 7 t - hi\n',
  );
  t.regex(messageOf(container('syslog'), 'bad', 'stderr') ?? '', /^<27>.* abababababab\[7\]: bad\n$/);
  t.is(messageOf(container('syslog'), ''), undefined);
  t.regex(message({ tag: 'a\n<0>b' }) ?? '', /^[^\n]* a <0>b\[7\]: hi\n$/);
});

test('syslog addresses get the default port', (t) => {
  const addressOf = (text: string) => syslogSettings({ 'syslog-address': text }).address;
  t.deepEqual(addressOf('udp://logs'), { scheme: 'udp', host: 'logs', port: 514 });
  t.deepEqual(addressOf('tcp://[::1]:80'), { scheme: 'tcp', host: '::1', port: 80 });
  t.deepEqual(addressOf('unixgram:///run/my log'), { scheme: 'unixgram', path: '/run/my log' });
  t.throws(() => addressOf('udp://logs:0'), { message: /invalid syslog-address/ });
  t.like(addressOf('tcp+tls://logs'), { tls: { verify: true } });
});

test('a journal entry has the chosen labels, and a line cannot add a field', (t) => {
  const entry = messageOf(container('journald', { 'labels-regex': '(?i)^COM\\.' }), 'x\nPRIORITY=0') ?? '';
  const field = (name: string, value: string) =>
    `${name}\n${String.fromCharCode(value.length)}${'\0'.repeat(7)}${value}\n`;
  t.true(entry.includes(field('COM_EXAMPLE_TEAM', 'Shop')));
  t.true(entry.includes(field('CONTAINER_NAME', 'web')));
  t.false(entry.includes('OTHER'));
  t.true(entry.endsWith(`PRIORITY=6\nSYSLOG_TIMESTAMP=${AT}\n${field('MESSAGE', 'x\nPRIORITY=0')}`));
});

test('tags and attributes describe the container', (t) => {
  const tag = '{{.ImageName}}/{{.Name}}/{{.ImageID}}/{{lower (index .ContainerLabels "com.example.team")}}';
  t.is(logTag(container('syslog', { tag }), 'n1'), 'app:1/web/cccccccccccc/shop');
  const parts = '{{with split .ImageName ":"}}{{join . "_"}}-{{index . 1}}{{end}}';
  t.is(logTag(container('syslog', { tag: parts }), 'n1'), 'app_1-1');
  t.throws(() => logTag(container('syslog', { tag: '{{.Nothing}}' }), 'n1'), {
    message: /log option tag.*field Nothing/,
  });
  const attributes = logAttributes(container('json-file', { labels: 'other,none', 'env-regex': '^A' }));
  t.deepEqual(Object.fromEntries(attributes), { other: 'x', A: '1=2' });
});

test('patterns of attributes have the syntax of Go, and take linear time', (t) => {
  const chosen = (pattern: string, name: string): string[] => {
    const logged = container('json-file', { 'env-regex': pattern });
    return [...logAttributes({ ...logged, config: { ...logged.config, Env: [`${name}=1`] } }).keys()];
  };
  t.deepEqual(chosen('^[[:upper:]]\\pL(?i)P\\z', 'App'), ['App']);
  t.deepEqual(chosen('(.*)*[xy]', 'a'.repeat(64)), []);
  t.throws(() => chosen('[ab]{999}x', 'a'.repeat(10_000)), { message: /too much work/ });
});

test('the file of a forwarding driver is limited', (t) => {
  t.like(logOptions(container('journald').hostConfig), { bytesMax: 20 * 2 ** 20, filesMax: 5 });
  const { hostConfig } = container('syslog', { 'cache-max-size': '1k', 'cache-max-file': '2' });
  t.like(logOptions(hostConfig), { bytesMax: 1024, filesMax: 2 });
});

test('invalid log options are refused by name', (t) => {
  const cases = [
    ['fluentd', {}, /^logger: no log driver named 'fluentd' is registered$/],
    ['journald', { 'syslog-address': 'udp://a' }, /unknown log opt 'syslog-address' for journald/],
    ['journald', { 'cache-disabled': 'true' }, /cache-disabled.*cache-max-size/],
    ['journald', { 'cache-max-size': 'big' }, /cache-max-size takes a number/],
    ['json-file', { 'env-regex': '(' }, /invalid value for env-regex/],
    ['json-file', { 'env-regex': '^(?!SECRET)' }, /invalid value for env-regex/],
    ['json-file', { 'labels-regex': '.{999}'.repeat(11) }, /invalid value for labels-regex.*too large/],
    ['syslog', { tag: '{{.ID' }, /template/],
    ['syslog', { 'syslog-address': 'logs:514' }, /invalid syslog-address "logs:514"/],
    ['syslog', { 'syslog-facility': '24' }, /invalid syslog facility/],
    ['syslog', { 'syslog-format': 'json' }, /invalid syslog format/],
    ['syslog', { 'syslog-address': 'tcp+tls://a', 'syslog-tls-key': '/k' }, /must be given together/],
  ] as const;
  for (const [driver, options, message] of cases)
    t.throws(() => checkLogOptions(container(driver, options).hostConfig), { message });
});

/** Each record is `TIME STREAM TEXT`; a text that ends in `+` is continued. */
async function unsent(records: readonly string[], sent: LogMark) {
  async function* parsed(): AsyncGenerator<ParsedRecord> {
    for (const record of records) {
      const [at = '', stream, text = ''] = record.split(' ');
      const full = !text.endsWith('+');
      const data = Buffer.from(full ? `${text}\n` : text.slice(0, -1));
      yield await Promise.resolve({ at, stream: stream === 'e' ? 'stderr' : 'stdout', full, data } as const);
    }
  }
  return Array.fromAsync(unsentLines(parsed(), sent), ({ line, mark }) => ({
    text: line.data.toString(),
    mark,
  }));
}

test('sending continues after any mark without a lost or repeated line', async (t) => {
  const records = ['1 o a', '1 o b', '2 o c+', '2 e d', '3 o e', '3 e f', '4 o g+'];
  const all = await unsent(records, LOG_START);
  t.deepEqual(
    all.map(({ text, mark }) => (mark ? text : `(${text})`)),
    ['a', 'b', '(d)', 'ce', 'f', 'g'],
  );
  for (const [index, { mark }] of all.entries())
    if (mark) t.deepEqual(await unsent(records, mark), all.slice(index + 1));
});

test('lines after a step of the clock are sent', async (t) => {
  const lines = await unsent(['5 o a', '6 o b', '1 o c'], { at: '6', count: 1 });
  t.deepEqual(
    lines.map(({ text }) => text),
    ['c'],
  );
});

test('a line without an end is sent in parts', async (t) => {
  const lines = await unsent(Array(5).fill(`1 o ${'x'.repeat(8192)}+`), LOG_START);
  t.deepEqual(
    lines.map(({ text }) => text.length),
    [16_384, 16_384, 8192],
  );
});

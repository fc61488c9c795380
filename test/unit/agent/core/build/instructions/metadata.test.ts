import test from 'ava';
import { applyChanges } from '#agent/core/build/changes.ts';
import { destinationIn, workdirIn } from '#agent/core/build/instructions/workdir.ts';
import { goDuration } from '#proto/base/duration.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { goQuoted, quotedHealthcheck, quotedList } from '#proto/dockerfile/format.ts';

test("history: values have the format of Go's fmt package", (t) => {
  t.is(goQuoted('a "b"\n'), '"a \\"b\\"\\n"');
  t.is(quotedList(['a', 'b c']), '["a" "b c"]');
  t.is(quotedList([]), '[]');
  t.deepEqual([0, 5, 5_000, 1_500_000, 1_500_000_000, 90e9, 3600e9, 5400.5e9].map(goDuration), [
    '0s',
    '5ns',
    '5µs',
    '1.5ms',
    '1.5s',
    '1m30s',
    '1h0m0s',
    '1h30m0.5s',
  ]);
  t.is(quotedHealthcheck({ Test: ['NONE'] }), `&{["NONE"] "0s" "0s" "0s" "0s" '\\x00'}`);
});

test('WORKDIR: a relative path starts at the previous one and cannot leave the root', (t) => {
  t.is(workdirIn(undefined, 'a'), '/a');
  t.is(workdirIn('/a', 'b/../c/'), '/a/c');
  t.is(workdirIn('/a', '/b'), '/b');
  t.is(workdirIn('/a', '../../..'), '/');
  t.is(destinationIn('/w', '.'), '/w/');
  t.is(destinationIn('/w', 'a'), '/w/a');
  t.is(destinationIn('/w', '/a/'), '/a/');
  t.is(destinationIn(undefined, './'), '/');
});

test('docker import --change: each instruction changes only its own setting', (t) => {
  const run = applyChanges({ Env: ['A=1'], Cmd: ['old'] }, [
    'ENV B=$A',
    'ENTRYPOINT ["/x"]',
    'WORKDIR sub',
    'EXPOSE 80',
    'LABEL l=1',
  ]);
  t.deepEqual(run, {
    Env: ['A=1', 'B=1'],
    Cmd: null,
    Entrypoint: ['/x'],
    WorkingDir: '/sub',
    ExposedPorts: { '80/tcp': {} },
    Labels: { l: '1' },
  });
  t.deepEqual(applyChanges({ Cmd: ['old'] }, ['', ' ']), { Cmd: ['old'] });
});

for (const [change, message] of [
  ['RUN x', /^run is not a valid change command$/],
  ['FROM x', /unknown instruction: FROM/],
  ['NOPE x', /unknown instruction: NOPE/],
  ['ENV a', /^ENV must have two arguments$/],
] as const) {
  test(`docker import --change: ${change} is refused`, (t) => {
    const error = t.throws(() => applyChanges({}, [change]), { instanceOf: ShoalError, message });
    t.is((error as ShoalError | undefined)?.code, 'INVALID_ARGUMENT');
  });
}

test('EXPOSE: addresses and host ports are checked and left out', (t) => {
  const ports = (text: string): string[] =>
    Object.keys(applyChanges({}, [`EXPOSE ${text}`]).ExposedPorts ?? {});
  t.deepEqual(ports('[::1]:8080:80/UDP 81/ 90-99:82'), ['81/tcp', '82/tcp', '80/udp']);
  t.throws(() => ports('host:1:2'), { message: 'invalid IP address: host' });
  t.throws(() => ports('web:80'), { message: 'invalid hostPort: web' });
  t.throws(() => ports('1-2:80-82'), { message: /^invalid ranges specified/ });
});

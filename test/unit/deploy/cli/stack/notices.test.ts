import test from 'ava';
import { NoticePrinter } from '#deploy/cli/stack/notice-printer.ts';
import { Findings, type StackWarning } from '#proto/text/deployment-problems.ts';
import { noticeFields, noticesOf } from '#proto/text/plans/notices.ts';
import { translatedService } from '../compose/translated.ts';

const NOTICES: readonly StackWarning[] = [
  { Level: 'broken', Message: 'socket' },
  { Level: 'detail', Message: 'label' },
  { Level: 'note', Message: 'volume' },
  { Level: 'warning', Message: 'variable' },
];

function printed(verbose: boolean): string[] {
  const lines: string[] = [];
  const terminal = { print: (more: readonly string[]) => void lines.push(...more) };
  const printer = new NoticePrinter({ verbose }, { out: terminal, errors: terminal });
  for (const reply of [NOTICES, structuredClone(NOTICES)]) {
    printer.add(reply);
    printer.printNotes();
    printer.printBroken();
  }
  return lines;
}

test('notices: each is printed once, what will not work is marked, and details need --verbose', (t) => {
  t.deepEqual(printed(false), ['Warning: variable', '  volume', 'Warning: WILL NOT WORK: socket']);
  t.deepEqual(printed(true).slice(1, 3), ['  volume', '  label']);
});

test('notices: Warnings has all texts, and a text without a level is a warning', (t) => {
  const fields = noticeFields(NOTICES);
  t.deepEqual(fields.Warnings, ['socket', 'label', 'volume', 'variable']);
  t.deepEqual(noticesOf(fields), NOTICES);
  t.deepEqual(noticesOf({ Warnings: ['old'] }), [{ Level: 'warning', Message: 'old' }]);
});

test('notices: a reply has the place in each text, and the levels beside the texts', (t) => {
  const findings = new Findings('shop');
  for (const key of ['ports', 'ports']) findings.warn({ service: 'shop_web', key }, 'taken', 'broken');
  findings.reportFor().warn('', 'unused');
  t.deepEqual(noticeFields(findings.warnings), {
    Warnings: ['service web: ports: taken', 'unused'],
    Notices: [{ Level: 'broken', Text: 'service web: ports: taken' }],
  });
});

test('notices: a fixed address will not work, and a label of SELinux is a detail', (t) => {
  const { warnings } = translatedService({
    networks: { default: { ipv4_address: '10.0.0.5' } },
    volumes: [{ type: 'bind', source: '/a', target: '/a', bind: { selinux: 'z' } }],
  });
  t.deepEqual(
    warnings.map(({ Level }) => Level),
    ['broken', 'detail'],
  );
});

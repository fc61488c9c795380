import test from 'ava';
import { codeOf } from '#proto/base/errors.ts';
import { executeTemplate } from '#proto/go-template/execute.ts';
import { expandTemplate, expandTemplates, type TemplateFacts } from '#proto/types/task-template.ts';
import fc from '#test/support/fast-check.ts';

const FACTS: TemplateFacts = {
  service: { id: 'svc1', name: 'web', labels: { tier: 'front', 'com.x': 'y' } },
  node: { id: 'node1', hostname: 'alpha', architecture: 'x86_64', os: 'linux' },
  task: { id: 'task1', slot: 3 },
};

const EXPANSIONS = [
  ['plain', 'plain'],
  ['{{.Service.Name}}-{{.Task.Slot}}', 'web-3'],
  ['{{ .Node.Hostname }}', 'alpha'],
  ['{{.Node.ID}}/{{.Service.ID}}/{{.Task.ID}}', 'node1/svc1/task1'],
  ['{{.Node.Platform.Architecture}} {{.Node.Platform.OS}}', 'x86_64 linux'],
  ['{{.Task.Name}}', 'web.3.task1'],
  ['{{.Service.Labels.tier}}', 'front'],
  ['{{index .Service.Labels "com.x"}}', 'y'],
  ['{{index .Service.Labels "none"}}', ''],
  ['{{.Service.Labels.none}}', ''],
  ['{{if eq .Task.Slot "3"}}main{{else}}spare{{end}}', 'main'],
  ['{{if eq .Task.Slot "1"}}a{{else if eq .Task.Slot "2"}}b{{else}}c{{end}}', 'c'],
  ['{{if .Service.Labels.tier}}x{{end}}', 'x'],
  ['{{printf "%s-%03s" .Service.Name .Task.Slot}}', 'web-003'],
  ['{{.Task.Slot | printf "%s-%s" .Service.Name}}', 'web-3'],
  ['{{join "-" .Service.Name (print .Task.Slot `x`)}}', 'web-3x'],
  ['a {{- .Task.Slot -}} b', 'a3b'],
  ['{{/* a comment */}}x', 'x'],
  ['{{with .Service.Labels.tier}}tier {{.}}{{else}}none{{end}}', 'tier front'],
  ['{{with .Service.Labels.none}}x{{else}}{{.Task.Slot}}{{end}}', '3'],
  ['{{with .Node}}{{.Hostname}} {{$.Task.Slot}}{{end}}', 'alpha 3'],
  ['{{range $key, $value := .Service.Labels}}{{$key}}={{$value}};{{end}}', 'com.x=y;tier=front;'],
  ['{{range .Service.Labels}}[{{.}}]{{end}}', '[y][front]'],
  ['{{$name := .Service.Name}}{{$name}}-{{$name}}', 'web-web'],
  ['{{$last := ""}}{{range .Service.Labels}}{{$last = .}}{{end}}{{$last}}', 'front'],
  ['{{if gt .Task.Slot 10}}many{{else if ge .Task.Slot 3}}few{{end}}', 'few'],
  ['{{if lt "a" "b"}}x{{end}}{{if le 2 1}}y{{end}}', 'x'],
  ['{{"}}"}}', '}}'],
] as const;

for (const [text, wanted] of EXPANSIONS) {
  test(`template: ${text} becomes ${JSON.stringify(wanted)}`, (t) => {
    t.is(expandTemplate(text, FACTS, 'hostname'), wanted);
  });
}

test("template: the slot of a global service's task is its node", (t) => {
  const facts = { ...FACTS, task: { id: 'task1', slot: 0 } };
  t.is(expandTemplate('{{.Task.Slot}} {{.Task.Name}}', facts, 'env'), 'node1 web.node1.task1');
});

const REFUSED = [
  ['{{.Service.Secret}}', /^expanding hostname "\{\{\.Service\.Secret\}\}" failed: .*field Secret/],
  ['{{.Task.Slot', /unclosed action/],
  ['{{if .Task.Slot}}x', /has no \{\{end\}\}/],
  ['{{end}}', /unexpected \{\{end\}\}/],
  ['{{nothing .Task.Slot}}', /function "nothing" not defined/],
  ['{{.Task.Slot ~}}', /unexpected/],
  ['{{(.Task.Slot}}', /is not complete/],
  ['{{}}', /is not complete/],
  ['{{$none}}', /undefined variable "\$none"/],
  ['{{range .Service.Name}}{{end}}', /range can't iterate over web/],
  ['{{with .Task}}{{$x := 1}}{{end}}{{$x}}', /undefined variable "\$x"/],
  ['{{constructor}}', /function "constructor" not defined/],
] as const;

for (const [text, message] of REFUSED) {
  test(`template: ${text} is refused, with the reason`, (t) => {
    const error = t.throws(() => expandTemplate(text, FACTS, 'hostname'), { message });
    t.is(codeOf(error), 'INVALID_ARGUMENT');
  });
}

test('template: too many nested blocks, and too long loops are refused', (t) => {
  const nested = (block: string, count: number): string =>
    `${block.repeat(count)}x${'{{end}}'.repeat(count)}`;
  t.throws(() => executeTemplate(nested('{{if 1}}', 101), ''), { message: /more than 100 nested blocks/ });
  const data = new Map(Array.from({ length: 100 }, (_, index) => [`k${index}`, 'v']));
  t.throws(() => executeTemplate(nested('{{range $}}', 90), data), { message: /more than 100000 parts/ });
});

test('template: any text is either expanded or refused as an invalid argument', async (t) => {
  const word = fc.constantFrom(
    '{{',
    '}}',
    '.Task',
    '.Slot',
    'if ',
    'range ',
    'with ',
    '$x',
    ':=',
    'end',
    'else',
    '|',
    '(',
    ')',
    '"',
    '`',
    ' ',
    'eq',
    '-',
  );
  const text = fc
    .array(fc.oneof(word, fc.string({ maxLength: 3 })), { maxLength: 12 })
    .map((all) => all.join(''));
  await fc.assert(
    fc.property(text, (template) => {
      try {
        return typeof executeTemplate(template, { Task: { Slot: '1' } }) === 'string';
      } catch (error) {
        return codeOf(error) === 'INVALID_ARGUMENT';
      }
    }),
    { seed: 7, numRuns: 2_000 },
  );
  t.pass();
});

test('spec: templates are expanded in hostname, environment and mounts, including volume labels and options', (t) => {
  const slot = '{{.Task.Slot}}';
  const spec = {
    image: slot,
    hostname: `store${slot}`,
    env: [`SLOT=${slot}`],
    mounts: [
      {
        type: 'volume' as const,
        source: `data-${slot}`,
        target: `/data/${slot}`,
        volume: { labels: { slot }, driver: { options: { device: `/srv/${slot}` } } },
      },
    ],
  };
  t.deepEqual(expandTemplates(spec, FACTS), {
    image: slot,
    hostname: 'store3',
    env: ['SLOT=3'],
    mounts: [
      {
        type: 'volume',
        source: 'data-3',
        target: '/data/3',
        volume: { labels: { slot: '3' }, driver: { options: { device: '/srv/3' } } },
      },
    ],
  });
});

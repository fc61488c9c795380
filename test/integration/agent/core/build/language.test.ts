// biome-ignore-all lint/suspicious/noTemplateCurlyInString: Dockerfiles have placeholders of their own
import test from 'ava';
import type { BuildOptions } from '#agent/core/build/build.ts';
import type { RunConfig } from '#agent/core/image/run-config.ts';
import { tarOf } from '../image/support.ts';
import { buildOf, contextOf, type Files, fileIn, openBench } from './support.ts';

/*
 * The Dockerfile language of dockerd's classic builder. dockerd gave the same result for each case.
 */

interface Case {
  readonly dockerfile: readonly string[];
  readonly files?: Files;
  readonly options?: Partial<Omit<BuildOptions, 'tags'>>;
  /** The container defaults that the case checks. */
  readonly run?: RunConfig;
  /** Expected files in the image, with their content. */
  readonly has?: Readonly<Record<string, string>>;
}

const ENVIRONMENT = ['PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'];
const ARCHIVE = tarOf({ name: 'in/a', content: 'aa', uid: 7, gid: 8, mode: 0o640 });
const LIST = (...folders: readonly string[]): string =>
  `RUN find ${folders.join(' ')} -exec stat -c "%n %a %u:%g" {} \\; | sort > /list`;

const CASES: Readonly<Record<string, Case>> = {
  'variables support the modifiers of the shell': {
    dockerfile: [
      'ARG A=foobar.tar.gz',
      'ENV E1=${A#*.} E2=${A##*.} E3=${A%.*} E4=${A%%.*}',
      'ENV D1=${NOPE:-def} D2=${NOPE-def2} D3=${A:+set} D4=${A+set2} D5=${NOPE:+x}end',
    ],
    run: {
      Env: [
        ...ENVIRONMENT,
        ...['E1=tar.gz', 'E2=gz', 'E3=foobar.tar', 'E4=foobar'],
        ...['D1=def', 'D2=def2', 'D3=set', 'D4=set2', 'D5=end'],
      ],
    },
  },
  'quotes and escapes protect text, and the old form of ENV uses the whole line': {
    dockerfile: [
      'ENV A=x',
      `ENV Q1="a b $A" Q2='lit $A' Q3=a\\ b Q4=\\$A`,
      'ENV old style value with  spaces',
    ],
    run: {
      Env: [
        ...ENVIRONMENT,
        'A=x',
        'Q1=a b x',
        'Q2=lit $A',
        'Q3=a b',
        'Q4=$A',
        'old=style value with  spaces',
      ],
    },
  },
  'instructions set the container defaults of the image': {
    dockerfile: [
      'LABEL "b c"="d e" multi="x\\\ny"',
      'EXPOSE 80 53/udp 90-92',
      'VOLUME /v1 /v2',
      'VOLUME ["/v3"]',
      'STOPSIGNAL SIGINT',
      'USER 3:4',
      'WORKDIR /w/x',
      'WORKDIR sub',
      'WORKDIR ../other',
    ],
    run: {
      Labels: { 'b c': 'd e', multi: 'xy' },
      ExposedPorts: { '80/tcp': {}, '53/udp': {}, '90/tcp': {}, '91/tcp': {}, '92/tcp': {} },
      Volumes: { '/v1': {}, '/v2': {}, '/v3': {} },
      StopSignal: 'SIGINT',
      User: '3:4',
      WorkingDir: '/w/x/other',
    },
  },
  'SHELL applies to commands in shell form, not to lists': {
    dockerfile: ['SHELL ["/bin/sh","-ec"]', 'ENTRYPOINT echo $HOME', 'CMD ["a","b"]'],
    run: { Entrypoint: ['/bin/sh', '-ec', 'echo $HOME'], Cmd: ['a', 'b'], Shell: ['/bin/sh', '-ec'] },
  },
  'ENTRYPOINT resets the CMD of the base image, but not of its own stage': {
    dockerfile: ['CMD ["a","b"]', 'ENTRYPOINT ["x"]'],
    run: { Entrypoint: ['x'], Cmd: ['a', 'b'] },
  },
  'HEALTHCHECK sets the command, the times and the number of retries': {
    dockerfile: [
      'HEALTHCHECK --interval=5s --timeout=3s --start-period=1m --retries=4 CMD curl -f http://x || exit 1',
    ],
    run: {
      Healthcheck: {
        Test: ['CMD-SHELL', 'curl -f http://x || exit 1'],
        Interval: 5e9,
        Timeout: 3e9,
        StartPeriod: 60e9,
        Retries: 4,
      },
    },
  },
  'HEALTHCHECK NONE disables the health check of the base image': {
    dockerfile: ['HEALTHCHECK CMD ["a","b"]', 'HEALTHCHECK NONE'],
    run: { Healthcheck: { Test: ['NONE'] } },
  },
  'ONBUILD instructions are saved in the image': {
    dockerfile: ['ONBUILD RUN echo hi > /onb', 'ONBUILD ENV X=y'],
    run: { OnBuild: ['RUN echo hi > /onb', 'ENV X=y'] },
  },
  'declared build arguments are visible in RUN and ENV': {
    dockerfile: ['ARG A', 'ARG B=b', 'RUN echo "$A $B $C" > /args', 'ENV A2=$A'],
    options: { buildArgs: new Map([['A', 'aa']]) },
    run: { Env: [...ENVIRONMENT, 'A2=aa'] },
    has: { args: 'aa b \n' },
  },
  '.dockerignore removes only itself and the Dockerfile, as the client applies it to other files': {
    dockerfile: ['COPY . /ctx', 'RUN find /ctx | sort > /list'],
    files: { '.dockerignore': '*\n!Dockerfile\n', 'a.txt': '1' },
    has: { list: '/ctx\n/ctx/Dockerfile\n/ctx/a.txt\n' },
  },
  'COPY supports patterns, folders and names with blanks': {
    dockerfile: [
      'COPY a* dir /dest/',
      'COPY dir/f /dest3',
      'COPY ["sp ace","/dest4/"]',
      'COPY --chown=5:6 --chmod=0640 a1 /m',
      LIST('/dest', '/dest3', '/dest4', '/m'),
    ],
    files: { a1: '1', a2: '2', 'dir/f': 'f', 'dir/sub/g': 'g', 'sp ace': 's' },
    has: {
      list: [
        '/dest 755 0:0',
        '/dest/a1 644 0:0',
        '/dest/a2 644 0:0',
        '/dest/f 644 0:0',
        '/dest/sub 755 0:0',
        '/dest/sub/g 644 0:0',
        '/dest3 644 0:0',
        '/dest4 755 0:0',
        '/dest4/sp ace 644 0:0',
        '/m 640 5:6',
        '',
      ].join('\n'),
    },
  },
  'ADD unpacks archives with their owners, and copies a file that only has the name of an archive': {
    dockerfile: ['ADD x.tar /t/', 'ADD notar.tar /n/', LIST('/t', '/n')],
    files: { 'x.tar': ARCHIVE, 'notar.tar': 'plain' },
    has: {
      list: ['/n 755 0:0', '/n/notar.tar 644 0:0', '/t 755 0:0', '/t/in 755 0:0', '/t/in/a 640 7:8', ''].join(
        '\n',
      ),
    },
  },
  'WORKDIR creates its folder, and relative destinations start there': {
    dockerfile: ['WORKDIR /a/b', 'WORKDIR ../c', 'RUN pwd > /p', 'WORKDIR d', 'COPY f .', LIST('/a')],
    files: { f: 'x' },
    has: {
      p: '/a/c\n',
      list: ['/a 755 0:0', '/a/b 755 0:0', '/a/c 755 0:0', '/a/c/d 755 0:0', '/a/c/d/f 644 0:0', ''].join(
        '\n',
      ),
    },
  },
  'USER applies to commands; copied files still belong to root': {
    dockerfile: ['USER web', 'RUN id -u > /tmp/uid', 'COPY f /f', 'RUN stat -c %u /f > /tmp/own'],
    files: { f: 'x' },
    has: { 'tmp/uid': '101\n', 'tmp/own': '0\n' },
  },
};

for (const [what, { dockerfile, files = {}, options = {}, run = {}, has = {} }] of Object.entries(CASES)) {
  test(`Dockerfile: ${what}`, async (t) => {
    const bench = await openBench(t);
    const context = contextOf(['FROM busybox', ...dockerfile, ''].join('\n'), files);
    const { image } = await buildOf(bench, context, options);
    const config: Readonly<Record<string, unknown>> = { ...image.config.config };
    for (const [field, value] of Object.entries(run)) t.deepEqual(config[field], value, field);
    for (const [path, content] of Object.entries(has)) t.is(fileIn(bench, image, path), content, path);
  });
}

test('Dockerfile: with another escape character, backslashes are ordinary text', async (t) => {
  const bench = await openBench(t);
  const lines = [
    '# escape=`',
    'FROM busybox',
    'RUN echo a `',
    '  b > /out',
    'ENV P=c:\\dir',
    'COPY a `',
    '  /x/',
    '',
  ];
  const { image } = await buildOf(bench, contextOf(lines.join('\n'), { a: 'A' }));
  t.is(fileIn(bench, image, 'out'), 'a b\n');
  t.is(fileIn(bench, image, 'x/a'), 'A');
  t.true(image.config.config?.Env?.includes('P=c:\\dir'));
});

// biome-ignore-all lint/suspicious/noTemplateCurlyInString: Dockerfiles have placeholders of their own
import test from 'ava';
import { expandMounts, type RunMount, readMount } from '#proto/dockerfile/run-mounts.ts';
import { expandWord } from '#proto/dockerfile/shell-words.ts';
import fc from '#test/support/fast-check.ts';

const ENV = new Map(Object.entries({ N: '1000', TYPE: 'cache', YES: 'true', LIST: 'a,b=c', MODE: '0777' }));

function mountsOf(...texts: readonly string[]): RunMount[] {
  return expandMounts(texts.map(readMount), (text) => expandWord(text, ENV, { escape: '\\' }));
}

const ACCEPTED: readonly [text: string, mount: object][] = [
  ['from=a', { type: 'bind', from: 'a', target: '', source: '', writable: false }],
  ['type=cache,target=/c/./d/', { id: '/c/d', sharing: 'shared', writable: true, attributes: undefined }],
  ['type=cache,target=/c,uid=0', { attributes: { uid: 0, gid: 0, mode: 0o755 } }],
  ['type=tmpfs,dst=t,size=64m,ro', { target: 't', sizeBytes: 64 * 1024 * 1024, writable: false }],
  ['type=secret,id=a/key', { id: 'a/key', target: '/run/secrets/key', mode: 0o400, required: false }],
  ['type=secret,target=a/.npmrc,ro', { id: '.npmrc', target: 'a/.npmrc' }],
  ['type=secret,src=key,env=KEY', { id: 'key', env: 'KEY', target: undefined }],
  ['type=ssh,required=$YES,uid=${N}', { id: 'default', required: true, uid: 1000, mode: 0o600 }],
  [
    'type=$TYPE,target=/c,gid=$N,mode=$MODE',
    { type: 'cache', attributes: { uid: 0, gid: 1000, mode: 0o777 } },
  ],
  ['TYPE=Cache,Sharing=LOCKED,id=$UNSET,target=/c', { sharing: 'locked', id: '/c' }],
  ['target=/a,dst=/b,rw,ro,src=x,source=y', { target: '/b', source: 'y', writable: false }],
  ['target=$LIST', { target: 'a,b=c' }],
  ['"target=/a,b",from=', { target: '/a,b', from: undefined }],
];

test('--mount: defaults, aliases and variables are those of BuildKit', (t) => {
  for (const [text, mount] of ACCEPTED) t.like(mountsOf(text)[0], mount, text);
});

const REFUSED: readonly [text: string, message: string][] = [
  ['type=volume', 'unsupported mount type "volume"'],
  ['tagret=/a', "unexpected key 'tagret' in 'tagret=/a' (did you mean target?)"],
  ['type=cache,sharing=some', 'unsupported sharing value "some"'],
  ['type=cache,mode=9', 'invalid value 9 for mode'],
  ['type=cache,uid=$UNSET', 'invalid value  for uid'],
  ['type=cache,size=1m', "unexpected key 'size' for mount type 'cache'"],
  ['type=tmpfs,size=many', 'invalid value for size: many'],
  ['type=tmpfs,uid=1', 'uid not allowed for "tmpfs" type mounts'],
  ['required,type=secret,id=a', "unexpected key 'required' for mount type 'bind'"],
  ['type=secret,env=KEY', 'invalid secret mount. one of source, target required'],
  ['type=secret,id=a,source=b', "both source and id can't be set"],
  ['type=secret,id=a,from=b', 'secret mount should not have a from'],
  ['type=ssh,source=a', 'ssh does not support source'],
  ['sharing=locked', 'invalid cache sharing set for bind mount'],
  ['target', "invalid field 'target' must be a key=value pair"],
  ['from=$N', "'from' doesn't support variable expansion, define alias stage instead"],
];

test('--mount: unknown options, wrong values and contradictions are refused', (t) => {
  for (const [text, message] of REFUSED) t.throws(() => mountsOf(text), { message }, text);
});

test('--mount: is refused without options as soon as it is read, so also in a stage that is not built', (t) => {
  t.throws(() => readMount(''), { message: /^failed to parse csv mounts: EOF/ });
});

test('ssh mount: its default target counts only the ssh mounts before it', (t) => {
  t.deepEqual(
    mountsOf('type=cache,target=/c', 'type=ssh', 'type=SSH,id=b').map(({ target }) => target),
    ['/c', '/run/buildkit/ssh_agent.0', '/run/buildkit/ssh_agent.1'],
  );
});

test('--mount: any text gives a mount or a plain Error', async (t) => {
  const pieces = [
    'type=',
    'cache',
    'secret',
    'id=',
    'uid=',
    'ro',
    'constructor',
    ',',
    '=',
    '"',
    '$N',
    '${',
    '7',
  ];
  await fc.assert(
    fc.property(fc.array(fc.constantFrom(...pieces), { maxLength: 10 }), (parts) => {
      try {
        t.is(mountsOf(parts.join('')).length, 1);
      } catch (error) {
        t.is((error as Error).constructor, Error);
      }
    }),
  );
});

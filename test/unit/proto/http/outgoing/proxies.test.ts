import test from 'ava';
import { proxyFor, withoutPassword } from '#proto/http/outgoing/proxies.ts';

const PROXIES = { http: 'http://plain.example:3128', https: 'secure.example:3129' };

function chosen(address: string, no = ''): string | undefined {
  return proxyFor(new URL(address), { ...PROXIES, no })?.host;
}

test("proxy: selected by the URL's protocol; without a protocol of its own it uses http", (t) => {
  t.is(chosen('http://r.example/'), 'plain.example:3128');
  t.is(chosen('https://r.example/'), 'secure.example:3129');
  t.is(proxyFor(new URL('https://r.example/'), PROXIES)?.protocol, 'http:');
  t.is(proxyFor(new URL('https://r.example/'), { http: PROXIES.http, https: '' }), undefined);
  t.is(proxyFor(new URL('https://r.example/')), undefined);
});

test('proxy: loopback addresses are always contacted directly', (t) => {
  for (const host of ['localhost', 'localhost:5000', '127.0.0.1:5000', '127.9.9.9', '[::1]:5000']) {
    t.is(chosen(`https://${host}/`), undefined, host);
  }
});

/** The expected results are those of golang.org/x/net/http/httpproxy. */
const EXCEPTIONS: readonly [no: string, direct: readonly string[], proxied: readonly string[]][] = [
  ['*', ['r.example', '10.0.0.1'], []],
  ['example.com', ['example.com', 'a.b.example.com', 'EXAMPLE.com:5000'], ['myexample.com', 'example.org']],
  ['.example.com', ['a.example.com'], ['example.com']],
  ['*.example.com', ['a.example.com'], ['example.com']],
  ['example.com:5000', ['example.com:5000', 'a.example.com:5000'], ['example.com', 'example.com:5001']],
  ['example.com:443', ['example.com'], ['example.com:5000']],
  ['10.0.0.0/8, fd00::/8', ['10.1.2.3:5000', '[fd00::1]'], ['11.0.0.1', 'ten.example']],
  ['10.0.0.1,[fd00::1]:443, 10.0.0.2:80', ['10.0.0.1:5000', '[fd00::1]'], ['10.0.0.2', '[fd00::1]:5000']],
  ['bücher.example', ['xn--bcher-kva.example'], []],
  [' , ,:80,10.0.0.0/99,/,[', [], ['r.example', '10.0.0.1']],
];

for (const [no, direct, proxied] of EXCEPTIONS) {
  test(`proxy: the exceptions "${no}" have the same effect as in Go`, (t) => {
    for (const host of direct) t.is(chosen(`https://${host}/`, no), undefined, host);
    for (const host of proxied) t.is(chosen(`https://${host}/`, no), 'secure.example:3129', host);
  });
}

test('proxy: an unsupported protocol is refused, without the password in the message', (t) => {
  const error = t.throws(() =>
    proxyFor(new URL('https://r.example/'), { https: 'socks5://me:secret@10.0.0.1:1080' }),
  );
  t.regex(error?.message ?? '', /expected http:.* got a socks5:\/\/ address/);
  t.notRegex(error?.message ?? '', /secret/);
});

test('proxy: credentials are removed for display', (t) => {
  t.is(withoutPassword('http://me:secret@p.example:1/'), 'http://xxxxx:xxxxx@p.example:1/');
  t.is(withoutPassword('me:secret@p.example:1'), 'xxxxx:xxxxx@p.example:1');
  t.is(withoutPassword('http://p.example:1/a@b'), 'http://p.example:1/a@b');
});

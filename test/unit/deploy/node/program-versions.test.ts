import test from 'ava';
import { programFaultIn } from '#deploy/node/program-versions.ts';

const crun = (version: string, features = '+CAP +SECCOMP +EBPF'): string | undefined =>
  programFaultIn('crun', '/usr/bin/crun', `crun version ${version}\nspec: 1.0.0\n${features}\n`)?.what;

test('programs: versions are compared by their numbers', (t) => {
  for (const version of ['1.8', '1.8.1', '1.21', '2.0', '1.14.4.0.0.0.12-abcd'])
    t.is(crun(version), undefined);
  for (const version of ['0.17', '1.7.2'])
    t.is(crun(version), `/usr/bin/crun is too old: it has version ${version}`);
  t.is(programFaultIn('conmon', 'conmon', 'conmon version 2.1.6\ncommit: unknown'), undefined);
  t.regex(
    programFaultIn('conmon', 'conmon', 'conmon version 2.0.9')?.advice ?? '',
    /conmon in version 2.0.25 or later/,
  );
  t.is(programFaultIn('nft', 'nft', 'nftables v1.0.2 (Lester Gooch)'), undefined);
  t.regex(programFaultIn('nft', 'nft', 'nftables v0.9.8 (E.D.S.)')?.what ?? '', /too old/);
});

test('programs: a crun without seccomp, another runtime under its name, and one that cannot run are refused', (t) => {
  t.regex(crun('1.8.1', '+CAP +EBPF') ?? '', /built without seccomp/);
  for (const output of ['runc version 1.1.5', 'error while loading shared libraries: libyajl.so.2'])
    t.is(
      programFaultIn('crun', '/bin/crun', output)?.what,
      `/bin/crun is no working crun: for --version it prints "${output}"`,
    );
});

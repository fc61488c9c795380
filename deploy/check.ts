/** `npm run check`: the checks, other than tests, that every change must pass. Prints only failures. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';

const REPO = join(import.meta.dirname, '..');
const modules = (path: string): string => join(REPO, 'node_modules', path);
const arch = process.arch === 'arm64' ? 'arm64' : 'x64';
const knip = [modules('knip/bin/knip.js'), '--no-progress'];

const checks: readonly { name: string; command: string; args: readonly string[] }[] = [
  { name: 'generated code', command: process.execPath, args: ['proto/generate.ts', '--check'] },
  {
    name: 'generated documentation',
    command: process.execPath,
    args: ['deploy/package/manual/generate.ts', '--check'],
  },
  { name: 'types', command: process.execPath, args: [modules('typescript7/bin/tsc'), '-p', '.'] },
  {
    name: 'format and lint',
    command: modules(`@biomejs/cli-linux-${arch}/biome`),
    args: ['check', '--diagnostic-level=warn', '--error-on-warnings', '.'],
  },
  { name: 'unused code', command: process.execPath, args: knip },
  { name: 'code that only tests use', command: process.execPath, args: [...knip, '--production'] },
  { name: 'typed lint', command: process.execPath, args: [modules('eslint/bin/eslint.js'), '.'] },
];

for (const { name, command, args } of checks) {
  const { status } = spawnSync(command, args, { cwd: REPO, stdio: 'inherit' });
  if (status === 0) continue;
  console.error(`check failed: ${name}`);
  process.exitCode = 1;
}

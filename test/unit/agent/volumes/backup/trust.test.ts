import { spawnSync } from 'node:child_process';
import test from 'ava';
import { volumeSettingsOf, withSwarmDefaults } from '#proto/types/settings/read.ts';
import { deletableOf, type StoredBackup } from '#proto/types/volumes/backups.ts';
import { backupModeOf } from '#proto/types/volumes/repository.ts';
import { commandTaskOf } from '#proto/types/volumes/rules.ts';
import { shellArgvOf } from '#proto/types/volumes/shell.ts';
import { revision } from '#test/support/agent-tasks.ts';

test('a command fails if any program of a pipe does', (t) => {
  const codeOf = (command: string) => {
    const [shell = '', ...args] = shellArgvOf(command);
    return spawnSync(shell, args).status;
  };
  t.deepEqual(
    ['(exit 3) | cat', 'echo "a b" | grep -q "a b"', 'false || true', 'exit 4'].map(codeOf),
    [3, 0, 0, 4],
  );
});

test('commands run in the named service, else in the one whose mount has them', (t) => {
  const containerOf = (serviceName: string, labels = {}) => ({
    ...{ id: serviceName, name: serviceName, isRunning: true, writes: true },
    revision: {
      ...revision(),
      serviceName,
      task: {
        container: {
          image: 'a',
          mounts: [{ type: 'volume', source: 'db', target: '/', volume: { labels } } as const],
        },
      },
    },
  });
  const bound = [containerOf('admin'), containerOf('db', { 'shoal.backup.command': 'dump' })];
  const chosen = (settings: Record<string, string>) => commandTaskOf(settings, bound)?.name;
  t.deepEqual(
    [{}, { 'shoal.backup.service': 'admin' }, { 'shoal.backup.service': 'web' }].map((labels) =>
      chosen(labels as never),
    ),
    ['db', 'admin', undefined],
  );
});

test('no pattern may leave out the whole volume', (t) => {
  const patternsOf = (text: string) =>
    volumeSettingsOf({ labels: { 'shoal.backup.exclude': text } }).backupExcludes;
  t.deepEqual(patternsOf('/cache/, *.tmp'), ['/cache', '*.tmp']);
  for (const text of ['/', '*', '/**/*', '.', 'a,', '../a']) t.is(patternsOf(text), undefined, text);
});

test('retention keeps the last backup of a generation that was replaced, but not of one that has moved', (t) => {
  const series = [1, 1, 2, 3, 3].map(
    (generation, id) =>
      ({ id: String(id), volume: { generation }, isMoved: generation === 3 }) as StoredBackup,
  );
  t.deepEqual(
    deletableOf(series, series.slice(0, -1), Infinity).map(({ id }) => id),
    ['0', '2', '3'],
  );
});

test("a volume with a command is read live under the swarm's mode pause, but not under stop", (t) => {
  const modeOf = (mode: string) =>
    backupModeOf(withSwarmDefaults({ 'shoal.backup.command': 'dump' }, { 'shoal.backup.mode': mode }));
  t.deepEqual(['pause', 'stop'].map(modeOf), ['live', 'stop']);
});

test('retention spares the backups of deployments for a week', (t) => {
  const series = [0, 2, 8].map(
    (day) => ({ id: `${day}`, atMs: day * 86_400_000, isForDeployment: true }) as StoredBackup,
  );
  t.deepEqual(deletableOf(series, series.slice(0, -1), Infinity), [series[0]]);
});

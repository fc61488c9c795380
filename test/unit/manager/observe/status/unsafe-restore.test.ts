import test from 'ava';
import { findProblems } from '#manager/observe/status/problems/find.ts';
import { dumpRecipeOf, FORMER_COMMANDS } from '#test/support/dump-recipes.ts';
import { OperatedCluster } from '../../orchestrator/volumes/operations/operated-cluster.ts';

function problemsWith(labels: Record<string, string>) {
  const cluster = new OperatedCluster();
  cluster.database(['data'], labels);
  return findProblems({ view: cluster.view, nowMs: cluster.nowMs });
}

test('status: a restore command that ignores errors is a problem, with its remedy', (t) => {
  const [problem] = problemsWith(FORMER_COMMANDS);
  t.like(problem, { kind: 'restore-unsafe', level: 'warning', subject: { name: 'data' } });
  t.regex(problem?.cause ?? '', /ON_ERROR_STOP=1.*docs\/guides\/dumps\.md/);
  t.deepEqual(problemsWith(dumpRecipeOf('postgres').labels), []);
});

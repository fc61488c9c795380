import { CONSTANT, type Group, IN_CONSOLE, ON_MANAGER, ON_TASK, rowsBy } from '../rows.ts';

const task = rowsBy(ON_TASK);
const manager = rowsBy(ON_MANAGER);
const page = rowsBy(IN_CONSOLE);

const ALL = 'cmp out $IN/lines';
const LAST = 'tail -n 100 $IN/lines | cmp - out';
const ERRORS = 'grep error $IN/lines | cmp - out';
/** The logs of the service that had this name before are still there. */
const SHOAL = 'shoal logs -q --since $BEGUN';
const SWARM = 'docker service logs --raw app';

/** A task has written its log, and is silent since the time LATER. */
export const LOGS: Group = {
  name: 'logs',
  size: 10_000,
  unit: 'lines',
  input: 'lines',
  prepare: `keep BEGUN $(date -u +%FT%T.%NZ)
    start_task 'busybox cat /in/lines'
    await 'is "$(worker logs --tail 1 $TASK)" "$(tail -n 1 $IN/lines)"'
    keep LATER $(date -u +%FT%T.%NZ)`,
  rows: [
    task('logs-all', 'docker logs $TASK', ALL),
    task('logs-times', 'docker logs -t $TASK', 'cut -d " " -f 2- out | cmp - $IN/lines'),
    task('logs-tail', 'docker logs --tail 100 $TASK', LAST, CONSTANT),
    task(
      'logs-long-tail',
      'docker logs --tail $USUAL $TASK',
      'tail -n $USUAL $IN/lines | cmp - out',
      CONSTANT,
    ),
    task('logs-since', 'docker logs --since $LATER $TASK', 'lines 0', CONSTANT),
    manager('service-logs', SWARM, ALL),
    manager('service-logs-tail', `${SWARM} --tail 100`, LAST, CONSTANT),
    manager('service-logs-since', `${SWARM} --since $LATER`, 'lines 0', CONSTANT),
    manager('shoal-logs', `${SHOAL} app`, ALL, { peer: SWARM }),
    manager('shoal-logs-tail', 'shoal logs -q -n 100 app', LAST, {
      ...CONSTANT,
      peer: `${SWARM} --tail 100`,
    }),
    manager('shoal-logs-since', 'shoal logs -q --since $LATER app', 'lines 0', {
      ...CONSTANT,
      peer: `${SWARM} --since $LATER`,
    }),
    manager('shoal-logs-grep', `${SHOAL} --grep error app`, ERRORS, { peer: `${SWARM} | grep error` }),
    manager('shoal-logs-field', `${SHOAL} --field level=error app`, ERRORS, {
      peer: `${SWARM} | grep error`,
    }),
    page('page-logs', 'get "/shoal/logs?name=app&tail=100"', 'names "[0-9a-f]{32}..?,..?path" 100', {
      ...CONSTANT,
      peer: 'get "/services/app/logs?stdout=1&tail=100"',
    }),
    page(
      'page-log-search',
      'get "/shoal/logs?name=app&tail=5000&text=error&ignore-case=1"',
      'names "[0-9a-f]{32}..?,..?path" $(grep -c error $IN/lines)',
      { peer: 'get "/services/app/logs?stdout=1" | grep -ai error' },
    ),
  ],
};
